//go:build unix

package static

import "golang.org/x/sys/unix"

func stampOf(f *file) (stamp, error) {
	var s unix.Stat_t
	err := unix.Fstat(int(f.Fd()), &s)
	current := stampOfStat(&s)
	current.size = f.info.Size() // of the content that is sent
	return current, err
}

// stampOfPath does not follow a symbolic link at the end of path.
func stampOfPath(path string) (stamp, error) {
	var s unix.Stat_t
	err := unix.Lstat(path, &s)
	return stampOfStat(&s), err
}

func stampOfStat(s *unix.Stat_t) stamp {
	return stamp{device: uint64(s.Dev), inode: s.Ino, size: s.Size, modified: s.Mtim.Nano(), changed: s.Ctim.Nano()}
}

// sources returns the paths and stamps of those names that exist. It reports false if one is a symbolic link, or had not settled when the
// folder was opened. Otherwise the stamps also describe all that has been read through the folder.
func (d folder) sources(names []string) (sources []source, ok bool) {
	top, err := d.root.Open(".") // the folder's own path may lead to another build by now
	if err != nil {
		return nil, false
	}
	defer top.Close()

	fd := int(top.Fd())
	for _, name := range names {
		var s unix.Stat_t
		err := unix.Fstatat(fd, name, &s, unix.AT_SYMLINK_NOFOLLOW)
		if err == unix.ENOENT {
			continue
		}
		current := stampOfStat(&s)
		if err != nil || s.Mode&unix.S_IFMT == unix.S_IFLNK || !current.wasSettledAt(d.openedAt) {
			return nil, false
		}
		sources = append(sources, source{d.root.Name() + "/" + name, current}) // not cleaned, so that "/." follows a link to the folder
	}
	return sources, true
}
