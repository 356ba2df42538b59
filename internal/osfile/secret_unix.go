//go:build unix

package osfile

import (
	"io/fs"
	"os"
	"syscall"
)

// IsMountedSecret reports whether root owns the file, and lets only the primary group of this unprivileged process read it.
// Kubernetes mounts secrets that way, and cannot give them another owner.
func IsMountedSecret(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && isMountedSecret(info.Mode(), int(stat.Uid), int(stat.Gid), os.Geteuid(), os.Getegid())
}

func isMountedSecret(mode fs.FileMode, owner, group, processUser, processGroup int) bool {
	return owner == 0 && processUser != 0 && group == processGroup && mode.Perm()&0o237 == 0
}
