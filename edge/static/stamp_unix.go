//go:build unix

package static

import "golang.org/x/sys/unix"

func stampOf(f *file) (stamp, error) {
	var s unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &s)
	return stamp{device: uint64(s.Dev), inode: s.Ino, size: f.info.Size(), modified: s.Mtim.Nano(), changed: s.Ctim.Nano()}, err
}
