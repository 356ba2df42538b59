package osfile

import (
	"errors"
	"io/fs"
	"os"
	"strings"
)

// ReturnToOwner gives root's files in dir to the directory's owner, whose programs could not read them otherwise. It walks, in lexical
// order, only the top-level entries that include accepts. It does nothing unless this process runs as root.
func ReturnToOwner(dir string, include func(name string) bool) error {
	if os.Geteuid() != 0 {
		return nil
	}

	root, err := os.OpenRoot(dir)
	if err != nil { // the caller cannot have written there either
		return nil
	}
	defer root.Close()

	top, err := root.Stat(".")
	if err != nil {
		return err
	}
	user, group, _ := Owner(top)
	if user == 0 {
		return nil
	}

	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		name, _, _ := strings.Cut(path, "/")
		if err == nil && include(name) {
			err = chownFromRoot(root, path, user, group)
		} else if err == nil && path != "." && entry.IsDir() {
			return fs.SkipDir
		}
		if errors.Is(err, fs.ErrNotExist) { // another process has deleted it
			return nil
		}
		return err
	})
}

func chownFromRoot(root *os.Root, path string, user, group int) error {
	info, err := root.Lstat(path)
	if err != nil {
		return err
	}
	if owner, _, _ := Owner(info); owner != 0 {
		return nil
	}
	return root.Lchown(path, user, group)
}
