package simulation

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

type file struct {
	name string
	data []byte
}

// bucket is one backend's access to the folder of one room. It implements store.Bucket.
type bucket struct {
	*process
	room      wire.RoomID
	contested bool // an earlier backend still had the room when this one opened it, or the store does not have the room
}

var errBucket = errors.New("the bucket did not respond")

// access runs one operation atomically. Before and after it, the process may pause or crash, and the call may fail.
func (b bucket) access(operation func(files *[]file) error) error {
	if b.interrupted() {
		return errBucket
	}
	err := operation(&b.w.bucket[b.room])
	if b.interrupted() {
		b.reach("a call to the bucket loses its response")
		return errBucket
	}
	return err
}

func (b bucket) interrupted() bool {
	w, oneIn, until := b.w, b.w.bucketOneIn, b.w.lastFaultAt
	if b.contested { // failovers are the interesting moments, and often follow the last fault
		oneIn, until = 6, until+5*time.Second
	}
	if oneIn == 0 || b.dead || w.now >= until || !w.oneIn(oneIn) {
		return b.dead
	}
	switch w.intn(5) {
	case 0:
		w.crashBackend(b.machine-nodeCount, w.faultLength())
	case 1, 2:
		b.reach("a backend pauses inside a call to the bucket")
		b.pauseInCall(w.faultLength())
	default:
		return true
	}
	return b.dead
}

func index(files []file, name string) int {
	return slices.IndexFunc(files, func(f file) bool { return f.name == name })
}

func (b bucket) Create(_ context.Context, _, name string, data []byte) error {
	return b.access(func(files *[]file) error {
		if index(*files, name) >= 0 {
			return fs.ErrExist
		}
		b.w.checkRecord(b.room, file{name, data})
		*files = append(*files, file{name, data})
		return nil
	})
}

func (b bucket) Read(_ context.Context, _, name string) (data []byte, err error) {
	err = b.access(func(files *[]file) error {
		i := index(*files, name)
		if i < 0 {
			return fs.ErrNotExist
		}
		data = (*files)[i].data
		return nil
	})
	return data, err
}

func (b bucket) List(context.Context, string) (names []string, err error) {
	err = b.access(func(files *[]file) error {
		for _, f := range *files {
			names = append(names, f.name)
		}
		return nil
	})
	return names, err
}

func (b bucket) Delete(_ context.Context, _, name string) error {
	return b.access(func(files *[]file) error {
		if i := index(*files, name); i >= 0 {
			*files = slices.Delete(*files, i, i+1)
		}
		return nil
	})
}
