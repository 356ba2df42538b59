//go:build linux || darwin

package osfile

import (
	"os"

	"golang.org/x/sys/unix"
)

// Space returns how many bytes an unprivileged user can still write to the file system of path, and that file system's total size.
func Space(path string) (free, size uint64, err error) {
	var st unix.Statfs_t
	err = unix.Statfs(path, &st)
	return st.Bavail * uint64(st.Bsize), st.Blocks * uint64(st.Bsize), os.NewSyscallError("statfs", err)
}
