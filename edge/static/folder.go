package static

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/text/unicode/norm"
)

const (
	indexFile = "index.html"
	// wellKnown is the URL path of the only folder that is served although its name begins with a dot (RFC 8615).
	wellKnown = "/.well-known/"
	// maxLinks is the number of symbolic links after which leadsToHidden treats a name as hidden. os.Root follows fewer for one name.
	maxLinks = 64
)

// errForbidden marks a file that the node may not read, or a link that leads outside the folder or to a hidden file.
var errForbidden = errors.New("forbidden")

// shortName matches the aliases that Windows gives to long names, also to hidden ones.
var shortName = regexp.MustCompile(`~\d`)

// volumeFolder matches the folder in which Kubernetes keeps the files of a ConfigMap. Their public names are links into it.
var volumeFolder = regexp.MustCompile(`(^|/)\.\.\d{4}_[\d_.]+/`)

// packageStore matches a package's directory in the hidden store of pnpm, Bun, Deno, Yarn or npm. The entries of node_modules link into it.
var packageStore = regexp.MustCompile(`(^|/)(\.pnpm|node_modules/\.(bun|deno|store|yarn))/[^./][^/]*/`)

// nameOf returns the file name within the folder for a URL's unescaped path, with index.html added after a trailing slash. It reports false
// if no public file can have that path, because the name is invalid, hidden or a Windows alias.
func nameOf(target string) (name string, ok bool) {
	if strings.HasSuffix(target, "/") {
		target += indexFile
	}
	name, isAbsolute := strings.CutPrefix(target, "/")
	_, err := filepath.Localize(name) // refuses empty and dot segments, zero bytes, and the devices and streams of Windows
	isAlias := strings.Contains(name, `\`) || runtime.GOOS == "windows" && shortName.MatchString(name)
	return name, isAbsolute && err == nil && !isHidden(name) && !isAlias
}

// isHidden reports whether a name within the folder is kept from the public. That holds for the _headers file, and for any name with a
// segment that begins with a dot, other than a leading .well-known.
func isHidden(name string) bool {
	hasDot := strings.Contains("/"+strings.TrimPrefix("/"+name, wellKnown), "/.")
	return hasDot || strings.EqualFold(strings.TrimRight(name, ". "), rulesName) // Windows and macOS accept these spellings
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

// HasIndex reports whether dir has a file index.html, which a Site would serve at "/".
func HasIndex(dir string) bool {
	opened, err := openFolder(dir)
	if err != nil {
		return false
	}
	defer opened.close()
	return opened.has(indexFile)
}

// Exposes reports whether a Site in dir would serve the file or folder at path, because it is dir itself or has a public name inside dir.
// It follows symbolic links, and the path need not exist yet.
func Exposes(dir, path string) bool {
	relative, err := filepath.Rel(resolve(dir), resolve(path))
	if err != nil {
		return false
	}
	_, isPublic := nameOf("/" + filepath.ToSlash(relative))
	return isPublic || relative == "."
}

// resolve makes a path absolute, and follows the symbolic links in the part of it that exists.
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

// folder is the site's directory, opened as an os.Root for one request. It keeps referring to the same build, even if a link to the
// directory is switched meanwhile.
type folder struct {
	root     *os.Root
	openedAt time.Time
}

func openFolder(dir string) (folder, error) {
	now := time.Now()
	root, err := os.OpenRoot(dir)
	return folder{root, now}, err
}

func (d folder) close() { _ = d.root.Close() }

// has reports whether name is a regular file.
func (d folder) has(name string) bool {
	info, err := d.root.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// spell returns name with each segment in the Unicode normalization form that exists on disk, or unchanged if there is no such file. macOS
// stores "é" as two code points where a page has one, and Linux treats the two forms as different names.
func (d folder) spell(name string) string {
	if norm.NFC.IsNormalString(name) && norm.NFD.IsNormalString(name) {
		return name
	}

	spelled := ""
	for segment := range strings.SplitSeq(name, "/") {
		forms := []string{segment, norm.NFC.String(segment), norm.NFD.String(segment)}
		found := slices.IndexFunc(forms, func(form string) bool {
			_, err := d.root.Lstat(path.Join(spelled, form))
			return err == nil
		})
		if found < 0 {
			return name
		}
		spelled = path.Join(spelled, forms[found])
	}
	return spelled
}

// leadsToHidden follows the symbolic links in a name that os.Root has opened, and reports whether they end at a hidden file or are more
// than maxLinks. The folder in which Kubernetes keeps a ConfigMap's files does not count as hidden, nor does a package store.
func (d folder) leadsToHidden(name string) bool {
	resolved := ""
	pending := strings.Split(name, "/")
	for links := 0; len(pending) > 0; {
		next := path.Join(resolved, pending[0])
		pending = pending[1:]

		target, err := d.root.Readlink(next)
		switch {
		case err != nil: // next is not a link
			resolved = next
		case links == maxLinks:
			return true
		default:
			links++
			pending = append(strings.Split(filepath.ToSlash(target), "/"), pending...)
		}
	}
	resolved = packageStore.ReplaceAllString(resolved, "${1}package/")
	return isHidden(volumeFolder.ReplaceAllString(resolved, "$1"))
}

// file is an open, regular file, together with its name within the folder and its metadata.
type file struct {
	*os.File
	name string      // within the folder
	info fs.FileInfo // from the time of opening
}

// content returns a new reader for the whole file, whose position is independent of other readers.
func (f *file) content() *io.SectionReader { return io.NewSectionReader(f, 0, f.info.Size()) }

// open opens a regular file of the folder. It returns errForbidden if the name leads to a hidden file, and otherwise fails like openAny.
func (d folder) open(name string) (*file, error) {
	opened, err := d.openAny(name)
	if err != nil {
		return nil, err
	}
	if d.leadsToHidden(name) {
		_ = opened.Close()
		return nil, fmt.Errorf("%w: %s leads to a hidden file", errForbidden, name)
	}
	return opened, nil
}

// openAny opens a regular file, even a hidden one, and returns fs.ErrNotExist for any other kind of file. Errors other than fs.ErrNotExist
// and errForbidden may be temporary.
func (d folder) openAny(name string) (*file, error) {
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

// openEncoded opens the first compressed copy of a file, such as NAME.br, that has an accepted encoding, and returns it with that encoding.
// Without such a copy, it returns the original and "". It skips a copy that is older than the original, which belongs to an earlier build.
// Times are compared in whole seconds, because some compressors copy only the original's seconds.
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
