package commit

import (
	"context"
	"errors"
	"io/fs"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// maxObsoleteFiles is how many of a room's files may wait for their deletion before its commits wait too.
const maxObsoleteFiles = 256

// cleaner is a room's store.Bucket that deletes files in the background, so that no acknowledgement waits for a deletion. Fencing depends
// on the order of a room's deletions but not on their time, so a failed deletion delays the later ones until it is repeated.
type cleaner struct {
	store.Bucket
	wg *sync.WaitGroup

	mu      sync.Mutex   // guards the fields below
	files   []queuedFile // oldest first
	running bool         // a goroutine is in run
	err     error        // why the last run has stopped
	changed chans.Signal // is broadcast after each try to delete a file
}

type queuedFile struct {
	folder, name string
	isNew        bool // create it instead of deleting it
}

func (c *cleaner) CreateAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error) {
	return store.CreateAndPeek(ctx, c.Bucket, folder, name, data, other)
}

func (c *cleaner) Delete(_ context.Context, folder, name string) error {
	if err := c.await(maxObsoleteFiles - 1); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = append(c.files, queuedFile{folder: folder, name: name})
	c.start()
	return nil
}

// CreateInBackground queues the creation of a room's marker, so that no acknowledgement waits for it, and no later deletion precedes it.
func (c *cleaner) CreateInBackground(folder, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = append(c.files, queuedFile{folder: folder, name: name, isNew: true})
	c.start()
}

// await starts or resumes the queued deletions, and blocks until at most n files still wait for their deletion. If a deletion fails first,
// await returns its error.
func (c *cleaner) await(n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.start()
	for len(c.files) > n {
		if !c.running {
			return c.err
		}
		changed := c.changed.Next()
		c.mu.Unlock()
		<-changed
		c.mu.Lock()
	}
	return nil
}

// start starts a goroutine that deletes the queued files, unless one is running or no file is queued. The caller holds c.mu.
func (c *cleaner) start() {
	if !c.running && len(c.files) > 0 {
		c.running = true
		c.wg.Go(c.run)
	}
}

func (c *cleaner) run() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.err = nil
	for c.err == nil && len(c.files) > 0 {
		file := c.files[0]
		c.mu.Unlock()
		err := c.apply(context.Background(), file) // the monitor limits the call
		c.mu.Lock()
		c.err = err
		if err == nil {
			c.files = c.files[1:]
		}
		c.changed.Broadcast()
	}
	c.running = false
}

func (c *cleaner) apply(ctx context.Context, file queuedFile) error {
	if !file.isNew {
		return c.Bucket.Delete(ctx, file.folder, file.name)
	}
	if err := c.Create(ctx, file.folder, file.name, []byte{}); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
