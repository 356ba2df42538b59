package static

import (
	"crypto/sha256"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

const (
	// maxHashed is the size of the largest file whose first request waits for a hash of its content.
	maxHashed = 1 << 30
	// maxRehashed is the size of the largest file that each request may hash for itself.
	maxRehashed = 32 << 20
	maxETags    = 16384
	// clockStep is the coarsest resolution of a file's times. Within it, a file can change again and keep its stamp.
	clockStep = 2 * time.Second
)

// stamp differs between any two contents of a file, even if a build has set their size and modification time.
type stamp struct {
	device, inode  uint64
	size, modified int64
	changed        int64 // Unix time in nanoseconds, which no program can set; 0 if the system lacks it, and then also device and inode
}

func (s stamp) isSettled() bool {
	return s.changed != 0 && time.Since(time.Unix(0, s.changed)) > clockStep
}

// etags has the ETags of the files that were served. Up to maxHashed, they depend only on the content, so all nodes agree, and a new
// build invalidates only what it has changed. The zero value is ready, and safe for concurrent use.
type etags struct {
	hashing singleflight.Group

	mu    sync.Mutex
	known map[stamp]string // no stamp that has yet to settle, and at most maxETags; guarded by mu
}

func (e *etags) of(f *file) (string, error) {
	s, err := stampOf(f)
	if err != nil {
		return "", err
	}
	switch {
	case s.size > maxHashed:
		return format(sha256.Sum256(fmt.Append(nil, s))), nil
	case s.size <= maxRehashed && !s.isSettled():
		return hash(f)
	}
	etag, err, _ := e.hashing.Do(fmt.Sprint(s), func() (any, error) { return e.lookUpOrHash(f, s) })
	return etag.(string), err
}

func (e *etags) lookUpOrHash(f *file, s stamp) (string, error) {
	e.mu.Lock()
	etag, ok := e.known[s]
	e.mu.Unlock()
	if ok {
		return etag, nil
	}

	mayKeep := s.isSettled() || s.changed == 0 // without the time of the last change, a stamp never settles
	etag, err := hash(f)
	if err != nil || !mayKeep {
		return etag, err
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	if e.known == nil || len(e.known) == maxETags { // most belong to earlier builds
		e.known = map[stamp]string{}
	}
	e.known[s] = etag
	return etag, nil
}

func hash(f *file) (string, error) {
	sum := sha256.New()
	_, err := io.Copy(sum, f.content())
	return format([sha256.Size]byte(sum.Sum(nil))), err
}

func format(sum [sha256.Size]byte) string { return fmt.Sprintf(`"%x"`, sum[:16]) }
