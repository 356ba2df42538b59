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
	// maxHashed is the size of the largest file whose ETag is a hash of its content. A larger file's ETag comes from its metadata.
	maxHashed = 1 << 30
	// maxRehashed is the size of the largest file that is hashed again for every request while its stamp is not settled, which means that
	// its last change is within clockStep, or of unknown time.
	maxRehashed = 32 << 20
	maxETags    = 16384
	// clockStep is the coarsest resolution of file timestamps. Within that time, a file can change again and keep its stamp.
	clockStep = 2 * time.Second
)

// stamp identifies one version of a file by its device, inode, size, modification time and ctime. It changes with the content, even if a
// build has kept the size and the modification time.
type stamp struct {
	device, inode  uint64
	size, modified int64
	changed        int64 // ctime in Unix nanoseconds, which no program can set; if the system lacks it, it is 0, as are device and inode
}

func (s stamp) isSettled() bool { return s.wasSettledAt(time.Now()) }

func (s stamp) wasSettledAt(t time.Time) bool {
	return s.changed != 0 && t.Sub(time.Unix(0, s.changed)) > clockStep
}

// etags computes and caches the ETags of the served files. For files up to maxHashed, an ETag depends only on the content, so all nodes
// agree, and a new build invalidates only the files that it has changed. The zero value is ready, and safe for concurrent use.
type etags struct {
	hashing singleflight.Group

	mu    sync.Mutex
	known map[stamp]string // has no stamp that may still settle, and at most maxETags entries; guarded by mu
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
	if e.known == nil || len(e.known) == maxETags { // when the cache is full, most entries belong to earlier builds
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
