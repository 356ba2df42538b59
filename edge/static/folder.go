package static

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
)

const (
	indexFile = "index.html"
	// wellKnown is the one hidden folder that is meant for the public (RFC 8615).
	wellKnown = "/.well-known/"
)

// errForbidden marks a file that the node may not read, or a link that leads outside the folder.
var errForbidden = errors.New("forbidden")

// shortName matches the aliases that Windows gives to long names, also to hidden ones.
var shortName = regexp.MustCompile(`~\d`)

// nameOf returns the file for a URL's unescaped path, or false if no public file can have that path.
func nameOf(target string) (name string, ok bool) {
	if strings.HasSuffix(target, "/") {
		target += indexFile
	}
	name, isAbsolute := strings.CutPrefix(target, "/")
	_, err := filepath.Localize(name) // refuses empty and dot segments, zero bytes, and the devices and streams of Windows
	isHidden := strings.Contains("/"+strings.TrimPrefix(target, wellKnown), "/.")
	isAlias := strings.Contains(name, `\`) || runtime.GOOS == "windows" && shortName.MatchString(name)
	return name, isAbsolute && err == nil && !isHidden && !isAlias
}

// Check returns an error unless dir is a folder that the node can open.
func Check(dir string) error {
	opened, err := openFolder(dir)
	if err != nil {
		return err
	}
	opened.close()
	return nil
}

// HasIndex reports whether a Site would have a page at "/".
func HasIndex(dir string) bool {
	opened, err := openFolder(dir)
	if err != nil {
		return false
	}
	defer opened.close()
	return opened.has(indexFile)
}

// Exposes reports whether a Site in dir would serve the file or folder at path, which need not exist yet.
func Exposes(dir, path string) bool {
	relative, err := filepath.Rel(resolve(dir), resolve(path))
	if err != nil {
		return false
	}
	_, isPublic := nameOf("/" + filepath.ToSlash(relative))
	return isPublic || relative == "."
}

// resolve returns an absolute path, and follows the links in the part that exists.
func resolve(path string) string {
	path, _ = filepath.Abs(path) // fails only without a working directory, where a relative path names no file
	resolved, err := filepath.EvalSymlinks(path)
	switch parent := filepath.Dir(path); {
	case err == nil:
		return resolved
	case parent == path:
		return path
	default:
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
}

// folder is the site as one request sees it. It stays the same build if a link to it is switched meanwhile.
type folder struct{ root *os.Root }

func openFolder(dir string) (folder, error) {
	root, err := os.OpenRoot(dir)
	return folder{root}, err
}

func (d folder) close() { _ = d.root.Close() }

// has reports whether name is a regular file.
func (d folder) has(name string) bool {
	info, err := d.root.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// file is an open, regular file.
type file struct {
	*os.File
	name string      // within the folder
	info fs.FileInfo // from the time of opening
}

// content returns a reader with its own position.
func (f *file) content() *io.SectionReader { return io.NewSectionReader(f, 0, f.info.Size()) }

// open returns fs.ErrNotExist for anything but a regular file. Any error besides that and errForbidden may pass.
func (d folder) open(name string) (*file, error) {
	opened, err := d.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO would wait for its writer
	if err != nil {
		return nil, classify(err)
	}
	info, err := opened.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = opened.Close()
		return nil, err
	}
	return &file{opened, name, info}, nil
}

func classify(err error) error {
	errno, isFromSystem := errors.AsType[syscall.Errno](err)
	switch {
	case !isFromSystem, errno == syscall.ELOOP, errors.Is(err, fs.ErrPermission): // os.Root itself refuses a link that leads outside
		return fmt.Errorf("%w: %w", errForbidden, err)
	case errno == syscall.ENOTDIR, errno == syscall.ENAMETOOLONG, errno == syscall.ENXIO: // the last is a socket
		return fs.ErrNotExist
	}
	return err
}

// openEncoded returns the first compressed copy that exists, or else the original. An older copy belongs to an earlier build. Only
// seconds count, because some compressors copy no more of the original's time.
func (d folder) openEncoded(original *file, accepted []encoding) (*file, string) {
	for _, e := range accepted {
		encoded, err := d.open(original.name + e.suffix)
		if err != nil {
			continue
		}
		if encoded.info.ModTime().Unix() >= original.info.ModTime().Unix() {
			return encoded, e.name
		}
		_ = encoded.Close()
	}
	return original, ""
}
