package osfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// These flags for os.OpenFile are 0, because Windows has no O_NOFOLLOW or O_NONBLOCK. By default only administrators can create symbolic
// links, and named pipes live outside the file system.
const (
	noFollow = 0
	nonBlock = 0
)

// IsPrivate always returns true, because Windows has no permission bits. Files inherit the access rights of their directory.
func IsPrivate(fs.FileMode) bool { return true }

// Lock tries to take an exclusive lock on f without blocking. It returns false if the file is already locked.
func Lock(f *os.File) (bool, error) {
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &windows.Overlapped{})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}

// Unlock does nothing: Windows unlocks a file when it is closed.
func Unlock(*os.File) {}

// SyncDir does nothing: Windows cannot sync a directory.
func SyncDir(string) error { return nil }

// isSharedByRoot always returns false, because Windows has no permission bits.
func isSharedByRoot(fs.FileInfo) bool { return false }

// Owner always returns 0, 0 and false, because Windows has no numeric IDs for a file's user and group.
func Owner(fs.FileInfo) (user, group int, ok bool) { return 0, 0, false }
