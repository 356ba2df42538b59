package osfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// Flags for os.OpenFile. Windows needs neither, because only administrators can create links and a file cannot be a pipe.
const (
	noFollow = 0
	noWait   = 0
)

// Private returns true: Windows has no modes, and files inherit the access rights of their directory.
func Private(fs.FileMode) bool { return true }

// Lock locks a file until it is closed. It returns false if another process has locked it.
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
