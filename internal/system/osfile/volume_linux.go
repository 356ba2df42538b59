package osfile

import "golang.org/x/sys/unix"

// isOnReadOnlyVolume reports whether a file is on a read-only mount. If the root is read-only too, the file must be on another device,
// because systemd's ProtectSystem shows a service the machine's ordinary files in that way.
func isOnReadOnlyVolume(path string) bool {
	return isReadOnly(path) && (!isReadOnly("/") || deviceOf(path) != deviceOf("/"))
}

func isReadOnly(path string) bool {
	var stat unix.Statfs_t
	err := unix.Statfs(path, &stat)
	return err == nil && stat.Flags&unix.ST_RDONLY != 0
}

// deviceOf returns the ID of a file's file system, or 0 after an error.
func deviceOf(path string) uint64 {
	var stat unix.Stat_t
	_ = unix.Stat(path, &stat)
	return uint64(stat.Dev) //nolint:unconvert // the field has 32 bits on some processors
}
