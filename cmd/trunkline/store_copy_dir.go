package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

// targetDir is a directory as the target of a copy. The copy creates the directory only once the source has proved usable.
type targetDir struct {
	store.Dir
	top    string // the directory without the prefix
	source store.Bucket
}

// Prepare creates the target's directory and syncs it to disk, and refuses one that lies inside the source. The parent of the directory
// that --to names must exist already, so that a missing mount causes an error.
func (d targetDir) Prepare(context.Context) error {
	if source, isDir := d.source.(store.Dir); isDir && liesInside(string(d.Dir), string(source)) {
		return errors.New("it lies inside the source, and would be lost with it; choose a directory outside of --store")
	}
	if err := os.Mkdir(d.top, 0o770); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w; make sure that its parent exists, and that this process may write there", err)
	}
	if err := os.MkdirAll(string(d.Dir), 0o770); err != nil {
		return err
	}
	return errors.Join(osfile.SyncDir(filepath.Dir(filepath.Clean(d.top))), osfile.SyncDir(d.top))
}

// liesInside reports whether dir is an ancestor of path. The path need not exist.
func liesInside(path, dir string) bool {
	outer, dirErr := os.Stat(dir)
	path, pathErr := filepath.Abs(path)
	if dirErr != nil || pathErr != nil {
		return false
	}
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if parent, err := os.Stat(path); err == nil && os.SameFile(parent, outer) {
			return true
		}
	}
	return false
}

// returnToOwner gives the files that root has written into a directory store to the directory's owner. The folder "store" sorts last, so no
// backend starts before it can read all rooms.
func returnToOwner(bucket store.Bucket) error {
	dir, isDir := bucket.(store.Dir)
	if !isDir {
		return nil
	}
	return osfile.ReturnToOwner(string(dir), func(folder string) bool { return folder == "store" || strings.HasPrefix(folder, "room-") })
}
