package store

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Dir is the path of an existing directory, used as a [Bucket]. The file system must support hard links. Its methods ignore
// their contexts, because file operations cannot be canceled.
type Dir string

// tempPrefix starts the name of a temporary file, which a crash can leave behind.
const tempPrefix = "tmp-"

// Create implements [Bucket]. It creates the folder if needed, writes and syncs a temporary file, and hard-links that to the name, which
// fails if the name exists. It then syncs the folder. It refuses to start a new store at a path with an invisible character.
func (d Dir) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := refuseHiddenLocation(ctx, d, string(d), folder, name); err != nil {
		return err
	}

	// Create the file's folder if it is missing, but never the store's root directory, so that a missing mount causes an error.
	dir := filepath.Join(string(d), folder)
	if err := os.Mkdir(dir, 0o770); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if name == recordName(1) || name == idName {
		if err := syncDir(string(d)); err != nil {
			return err
		}
	}

	temp := filepath.Join(dir, tempPrefix+rand.Text())
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o660)
	if err != nil {
		return err
	}
	defer os.Remove(temp)
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}

	linkErr := os.Link(temp, filepath.Join(dir, name))
	if err := syncDir(dir); err != nil { // also for an existing file, because an earlier Create may have failed here
		return err
	}
	return linkErr
}

// Read implements [Bucket]. It returns the content of a file in one of the directory's folders, cut off just above 64 MiB.
func (d Dir) Read(_ context.Context, folder, name string) ([]byte, error) {
	f, err := os.Open(filepath.Join(string(d), folder, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f)
}

// List implements [Bucket]. It returns the names in a folder, or none if the folder is missing. It fails if the whole directory is missing.
func (d Dir) List(_ context.Context, folder string) ([]string, error) {
	f, err := os.Open(filepath.Join(string(d), folder))
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(string(d)) // a missing mount must not look like a new room
		return nil, err
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Readdirnames(0)
}

// Folders implements [FolderLister]. It returns the names of all entries of the directory that are not regular files.
func (d Dir) Folders(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	for _, entry := range entries {
		if !entry.Type().IsRegular() { // a link may lead to a folder
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// Delete implements [Bucket]. It removes a file, and also succeeds if the file is missing.
func (d Dir) Delete(_ context.Context, folder, name string) error {
	if err := os.Remove(filepath.Join(string(d), folder, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func syncDir(path string) error {
	if runtime.GOOS == "windows" { // Windows cannot sync a directory
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
