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

// returnToOwner gives the files that root has written into a store to the owner of the store's directory, because a backend could not
// read them otherwise. It covers the files of an interrupted run too. It acts only on a directory, and only if this process runs as root.
func returnToOwner(bucket store.Bucket) error {
	dir, isDir := bucket.(store.Dir)
	if !isDir || os.Geteuid() != 0 {
		return nil
	}

	root, err := os.OpenRoot(string(dir))
	if err != nil { // the copy has already reported this error
		return nil
	}
	defer root.Close()

	top, err := root.Stat(".")
	if err != nil {
		return err
	}
	user, group, _ := osfile.Owner(top)
	if user == 0 {
		return nil
	}

	// Change the owner of root's files in the rooms' folders and in the folder "store", and skip all other folders. The walk reaches
	// "store" last, so no backend starts before it can read all rooms.
	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		folder, _, _ := strings.Cut(path, "/")
		isOfStore := folder == "store" || strings.HasPrefix(folder, "room-")
		if err == nil && isOfStore {
			err = chownFromRoot(root, path, user, group)
		} else if err == nil && path != "." && entry.IsDir() {
			return fs.SkipDir
		}
		if errors.Is(err, fs.ErrNotExist) { // a backend has deleted it
			return nil
		}
		return err
	})
}

func chownFromRoot(root *os.Root, path string, user, group int) error {
	info, err := root.Lstat(path)
	if err != nil {
		return err
	}
	if owner, _, _ := osfile.Owner(info); owner != 0 {
		return nil
	}
	return root.Lchown(path, user, group)
}
