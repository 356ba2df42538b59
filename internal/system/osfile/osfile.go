// Package osfile reads, writes and locks private files, and hides the differences between operating systems.
//
// OpenPrivate and ReadPrivate reject symbolic links and files that other users can access. ReadSecret also takes the secrets that a
// container has mounted. The package starts no goroutines.
//
// Only the Unix version is tested. On Windows a file inherits the permissions of its directory.
package osfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// OpenPrivate opens a file that holds secrets, and creates it with mode 0600 if flag has os.O_CREATE. It fails for a symbolic link, and
// for anything else but a regular file that only its owner can access.
func OpenPrivate(path string, flag int) (*os.File, error) {
	f, err := os.OpenFile(path, flag|noFollow|nonBlock, 0o600)
	if errors.Is(err, syscall.ELOOP) {
		return nil, fmt.Errorf("%s is a symbolic link; use the path of its target", path)
	}
	if err != nil {
		return nil, err
	}

	switch info, statErr := f.Stat(); {
	case statErr != nil:
		err = statErr
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%s is not a regular file; check the path", path)
	case !IsPrivate(info.Mode()):
		err = fmt.Errorf("%s is accessible to other users (mode %04o); run 'chmod 600 %s'", path, info.Mode().Perm(), path)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// ReadPrivate opens a file with OpenPrivate and returns its contents. It fails if the file is larger than limit bytes.
func ReadPrivate(path string, limit int64) ([]byte, error) {
	f, err := OpenPrivate(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

// ReadSecret returns the contents of a file with a secret that an operator has provided, and fails above limit bytes. Unlike ReadPrivate,
// it follows symbolic links, and takes not only a private file but also one for which IsMountedSecret holds.
func ReadSecret(path string, limit int64) ([]byte, error) {
	f, err := openSecret(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

func readAndClose(f *os.File, limit int64) ([]byte, error) {
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes; check that it is the right file", f.Name(), limit)
	}
	return b, err
}

// WritePrivate atomically creates or replaces a file with mode 0600.
func WritePrivate(path string, content []byte) error {
	return Replace(path, func(f *os.File) error {
		_, err := f.Write(content)
		return err
	})
}

// Replace calls write with a temporary file of mode 0600, syncs that file and renames it to path. After a crash, path has either its
// old content or the complete new content. A symbolic link at path is replaced, not followed.
func Replace(path string, write func(*os.File) error) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*.new")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}

	if err = errors.Join(write(f), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(dir)
}

// MakePrivateDir creates a directory with mode 0700. If path already exists, it must be a directory that only its owner can
// access, and not a symbolic link.
func MakePrivateDir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	switch info, err := os.Lstat(path); {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory (symbolic links are not followed); check the path", path)
	case !IsPrivate(info.Mode()):
		return fmt.Errorf("%s is accessible to other users (mode %04o); run 'chmod -R go= %s'", path, info.Mode().Perm(), path)
	}
	return nil
}
