//go:build unix

package osfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// These flags keep os.OpenFile from following a symbolic link, and from blocking on a named pipe.
const (
	noFollow = syscall.O_NOFOLLOW // fail with syscall.ELOOP if the file is a symbolic link
	nonBlock = syscall.O_NONBLOCK // do not block if the file is a named pipe
)

// IsPrivate reports whether mode grants access to the owner only.
func IsPrivate(mode fs.FileMode) bool { return mode.Perm()&0o077 == 0 }

// Lock tries to take an exclusive lock on f without blocking. It returns false if the file is already locked.
func Lock(f *os.File) (bool, error) {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}

// Unlock releases the lock that Lock has taken on f. Closing the file is not enough, because a forked child shares the descriptor until
// it calls exec.
func Unlock(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }

// SyncDir flushes the entries of a directory to disk.
func SyncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// isSharedByRoot reports whether this process is not root's, while root owns the file, nobody may write it, and besides root only its group
// may read it. That group must be this process's primary one: Kubernetes mounts secrets that way, and cannot give them another owner. It
// may also be root's, because the access list by which systemd passes a credential shows as that group's permission.
func isSharedByRoot(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && onlyGroupReads(info.Mode(), int(stat.Uid), int(stat.Gid), os.Geteuid(), os.Getegid())
}

func onlyGroupReads(mode fs.FileMode, owner, group, processUser, processGroup int) bool {
	belongsToRoot := owner == 0 && processUser != 0
	isTrustedGroup := group == processGroup || group == 0
	return belongsToRoot && isTrustedGroup && mode.Perm()&0o237 == 0
}

// Owner returns the IDs of a file's user and group.
func Owner(info fs.FileInfo) (user, group int, ok bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(stat.Uid), int(stat.Gid), true
}
