// Package formats gives tests the files that each release has written. README.md describes them. Only Backend.Run
// starts goroutines, and it waits for them.
package formats

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"embed"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

//go:embed testdata/*.tar.gz
var archives embed.FS

// Release identifies an archive.
type Release struct {
	Commit string
	Minor  int    // the N of version 0.N.0
	Level  uint16 // the table's feature level; 0 in format 1
}

// Releases lists all archives, oldest first.
var Releases = []Release{
	{"06d001e9", 0, 0},
	{"7848cbc6", 1, 1},
	{"a99d6306", 2, 2},
	{"d778872b", 3, 3},
	{"40b94997", 4, 4},
	{"ece932e9", 5, 5},
	{"2b01da55", 6, 6},
	{"414f93e5", 7, 7},
	{"265c167f", 8, 7},
	{"576b6a8e", 9, 8},
}

// Files is a private copy of a release's files, with the facts that the release reported about them.
type Files struct {
	Time   time.Time
	Key    string   // ID of the secret in cluster.key
	Tokens []string // for the app "game": of Ann, Zoë and an anonymous user
	Apps   []admin.App
	Rooms  []Room

	// These are empty below feature level 3.
	Routes  []admin.HostRoute
	Resting []admin.Room

	Match string // the ID of the closed room of the app "arena", from 0.8.0 on
	Squad string // the ID of the real-time room of the app "club", from 0.9.0 on

	dir string
}

// Room holds the stored fields of a room.
type Room struct {
	AppID, Room, BackendName, Tainted string
	Backend                           uint64
	Epoch                             uint64 `json:",string"`
}

// Secret returns an app's secret. The name is "game", "game-2", "game-3", "quiet", "unlisted", "late", or that of an app with
// stored rooms.
func Secret(name string) string { return "fixture-" + name + "-0123456789abcdef" }

// Path returns the path of a file of the release.
func (f *Files) Path(elem ...string) string { return filepath.Join(f.dir, filepath.Join(elem...)) }

// Unpack copies the files of a release to a temporary directory.
func Unpack(t testing.TB, commit string) *Files {
	t.Helper()
	f := &Files{dir: t.TempDir()}
	if err := f.extract("testdata/" + commit + ".tar.gz"); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(f.Path("facts.json"))
	err = errors.Join(err, json.Unmarshal(text, f), f.moveClaims())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// moveClaims gives the stores' claims another machine. The one that wrote them can tell that their backends have exited, so tests would
// otherwise behave differently there.
func (f *Files) moveClaims() error {
	return filepath.WalkDir(f.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !strings.HasPrefix(entry.Name(), "claim-") {
			return err
		}
		text, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, bytes.Replace(text, []byte(`"machine":"`), []byte(`"machine":"other-`), 1), 0o600))
	})
}

func (f *Files) extract(name string) error {
	packed, err := archives.ReadFile(name)
	if err != nil {
		return err
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	for archive := tar.NewReader(unpacked); err == nil; {
		var h *tar.Header
		h, err = archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
		case h.Typeflag == tar.TypeDir:
			err = os.Mkdir(f.Path(h.Name), 0o700)
		default: // a log segment is mostly zeros, so write it as a sparse file
			content := make([]byte, h.Size)
			_, err = io.ReadFull(archive, content)
			err = errors.Join(err, os.WriteFile(f.Path(h.Name), bytes.TrimRight(content, "\x00"), 0o600), os.Truncate(f.Path(h.Name), h.Size))
		}
	}
	return err
}
