package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// format1Files returns the files of the release 06d001e9, and the configuration for one of its data directories.
func format1Files(t *testing.T, dir string) (*formats.Files, Config) {
	t.Helper()
	f := formats.Unpack(t, "06d001e9")
	keys, err := trust.LoadKeys(f.Path("cluster.key"))
	testenv.Check(t, err)
	return f, Config{DataDir: f.Path(dir), NodeID: "n1", Keys: keys}
}

// checksums returns the CRC of each file that the cluster keeps in a data directory.
func checksums(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	sums := map[string]uint32{}
	for _, sub := range []string{raftDir, nodeDir} {
		testenv.Check(t, fs.WalkDir(os.DirFS(dir), sub, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || e.Name() == lockFile {
				return err
			}
			content, err := os.ReadFile(filepath.Join(dir, path))
			sums[path] = crc32.ChecksumIEEE(content)
			return err
		}))
	}
	return sums
}

func wantFiles(t *testing.T, dir string, want map[string]uint32) {
	t.Helper()
	if got := checksums(t, dir); !maps.Equal(got, want) {
		t.Fatalf("%s has the files %v, want %v", dir, got, want)
	}
}

func wantRooms(t *testing.T, table *placement.Table, f *formats.Files) {
	t.Helper()
	epochs := map[string]uint64{}
	for r := range table.All() {
		epochs[r.Room.String()] = uint64(r.Epoch)
	}
	for _, r := range f.Rooms {
		if epochs[r.Room] != r.Epoch {
			t.Errorf("room %s has epoch %d, want %d", r.Room, epochs[r.Room], r.Epoch)
		}
	}
	if len(table.Apps()) != len(f.Apps) || table.Level() != placement.MaxLevel {
		t.Errorf("%d apps at level %d", len(table.Apps()), table.Level())
	}
}

// migratePartly runs the first count steps of a migration, and reports whether more steps remain.
func migratePartly(t *testing.T, root string, count int) (more bool) {
	t.Helper()
	dir := dataDir{root: root}
	defer dir.close()
	testenv.Check(t, dir.open())
	m, err := dir.readFormat1(slog.New(slog.DiscardHandler))
	testenv.Check(t, err)
	steps := m.steps()
	for _, step := range steps[:count] {
		testenv.Check(t, step())
	}
	return count < len(steps)
}

// Rule 29.3: A crash during the migration of format 1 loses nothing, and a cluster can go back afterwards.
func TestMigrationSurvivesACrashAtEveryStep(t *testing.T) {
	t.Parallel()
	for count := range len((&migration{dir: &dataDir{}}).steps()) + 1 {
		t.Run(fmt.Sprint("after step ", count), func(t *testing.T) {
			t.Parallel()
			f, cfg := format1Files(t, "data")
			original, kept := checksums(t, cfg.DataDir), f.Path("data", originalDir)
			if migratePartly(t, cfg.DataDir, count) {
				// The old release checks the format file, so it must see either its own files or another format.
				if text, _ := os.ReadFile(f.Path("data", raftDir, formatFile)); string(text) == format1Text {
					wantFiles(t, cfg.DataDir, original)
					testenv.Check(t, os.MkdirAll(filepath.Join(kept+".new", raftDir, "half-copied"), 0o700))
				} else {
					wantFiles(t, kept, original)
					testenv.Check(t, os.MkdirAll(f.Path("data", raftDir, "snapshots", "3-99-1.tmp"), 0o700))
				}
			}
			wantRooms(t, startNode(t, cfg).Table(), f)
			wantFiles(t, kept, original)
		})
	}
}

// After a crash, the operator may run the old release again. The copy from the first attempt is then out of date.
func TestMigrationReplacesAnEarlierCopy(t *testing.T) {
	t.Parallel()
	f, cfg := format1Files(t, "data")
	original := checksums(t, cfg.DataDir)
	testenv.Check(t, copyPrivate(f.Path("voter"), f.Path("data", originalDir)))
	n := startNode(t, cfg)
	testenv.Check(t, n.stop())
	wantFiles(t, f.Path("data", originalDir), original)
	wantRooms(t, startNode(t, cfg).Table(), f) // the second start reads the current format
}

func TestRejectedDirectoryOfFormat1IsUnchanged(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ dir, node, want string }{
		{"voter", "n1", `"A cluster of 06d001e9" in docs/operations/upgrade.md`},
		{"non-voter", "n2", `"A cluster of 06d001e9" in docs/operations/upgrade.md`},
		{"data", "other", `belongs to node "n1"`},
	} {
		_, cfg := format1Files(t, c.dir)
		cfg.NodeID = c.node
		original := checksums(t, cfg.DataDir)
		if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.dir, err)
		}
		if report, err := Recover(RecoverConfig{DataDir: cfg.DataDir}); err != nil || report.Index == 0 || report.Term == 0 {
			t.Errorf("%s: dry run of recover: %+v, %v", c.dir, report, err)
		}
		wantFiles(t, cfg.DataDir, original)
	}
}

func TestRecoverMigratesAMemberOfACluster(t *testing.T) {
	t.Parallel()
	f, cfg := format1Files(t, "voter")
	original := checksums(t, cfg.DataDir)
	report, err := Recover(RecoverConfig{DataDir: cfg.DataDir, Apply: true})
	testenv.Check(t, err)
	table := startNode(t, cfg).Table()
	if apps := table.Apps(); len(apps) != 1 || apps[0].Settings.Name != "game" || table.Generation() != report.NewGeneration {
		t.Errorf("apps %+v in generation %d, after %+v", apps, table.Generation(), report)
	}
	wantFiles(t, f.Path("voter", originalDir), original)
}

func TestDamagedTableOfFormat1IsRejectedAndCanBeRestored(t *testing.T) {
	t.Parallel()
	f, cfg := format1Files(t, "data")
	segments, _ := filepath.Glob(f.Path("data", raftDir, "log-*"))
	segment, err := os.OpenFile(segments[0], os.O_WRONLY, 0)
	testenv.Check(t, err)
	_, err = segment.WriteAt([]byte("damage"), 40)
	testenv.Check(t, errors.Join(err, segment.Close()))
	original := checksums(t, cfg.DataDir)
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "snapshot restore") {
		t.Fatalf("open: %v", err)
	}
	wantFiles(t, cfg.DataDir, original)

	snapshot, err := os.ReadFile(f.Path("table.snap"))
	testenv.Check(t, err)
	_, err = RestoreSnapshot(RestoreConfig{DataDir: cfg.DataDir}, bytes.NewReader(snapshot))
	testenv.Check(t, err)
	wantRooms(t, startNode(t, cfg).Table(), f)
	wantFiles(t, f.Path("data", originalDir), original)
}

func TestDirectoryOfFormat1WithoutATable(t *testing.T) {
	t.Parallel()
	f, cfg := format1Files(t, "non-voter")
	testenv.Check(t, os.RemoveAll(f.Path("non-voter", raftDir)))
	if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "move "+f.Path("non-voter", nodeDir)+" away") {
		t.Errorf("without %s: %v", raftDir, err)
	}
	// A node that never joined has a format file and a key, but no state file.
	testenv.Check(t, os.Remove(f.Path("non-voter", nodeDir, stateFile)))
	testenv.Check(t, os.WriteFile(f.Path("non-voter", raftDir, formatFile), []byte(format1Text), 0o600))
	if table := startNode(t, cfg).Table(); table.Generation() == 0 {
		t.Error("the node has formed no cluster")
	}
}
