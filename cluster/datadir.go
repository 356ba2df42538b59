package cluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// These are the names of the data directory's folders and files, its format text, and the size limit of its state file. Both raftDir and
// nodeDir hold secrets, so only their owner may access them.
const (
	raftDir    = "raft" // shared with package consensus
	formatFile = "FORMAT"
	lockFile   = "lock"
	// restoringFile names the file that holds the snapshot during a restore. If it remains, the restore is unfinished.
	restoringFile = "restoring"

	nodeDir        = "node"
	stateFile      = "member"
	nodeKeyFile    = "node.key"
	clusterKeyFile = "cluster.key" // used if Config.Keys is nil

	obsoleteDir  = "table" // marks a data directory from a version that predates Raft
	formatText   = "trunkline replica of the table, version 3\n"
	maxStateFile = 1 << 20
)

// dataDir is a node's data directory: its path, its lock and the format in which it was found. The zero value stands for a node that keeps
// everything in memory.
type dataDir struct {
	root   string
	lock   *os.File
	format string // content of the format file when the directory was opened
}

// path returns a path inside the directory, or "" if the node has no data directory.
func (d *dataDir) path(elem ...string) string {
	if d.root == "" {
		return ""
	}
	return filepath.Join(d.root, filepath.Join(elem...))
}

// has reports whether a file may exist in the data directory, and is false if the node has no such directory. It reports true if the path
// is unreadable, so that opening it shows the cause.
func (d *dataDir) has(elem ...string) bool {
	_, err := os.Lstat(d.path(elem...))
	return d.root != "" && !errors.Is(err, fs.ErrNotExist)
}

// checkNotRestoring returns an error after an interrupted restore, which may have started a new generation without its snapshot.
func (d *dataDir) checkNotRestoring() error {
	if _, err := os.Lstat(d.path(restoringFile)); d.root != "" && err == nil {
		return fmt.Errorf("a restore into %s was interrupted; repeat 'trunkline snapshot restore'", d.root)
	}
	return nil
}

// HasKeyFile reports whether a data directory has a key file of its own, as after a join by invite.
func HasKeyFile(root string) bool { return (&dataDir{root: root}).has(nodeDir, clusterKeyFile) }

// open creates the data directory and its private folders, locks it and checks its format. It fails if another process holds the lock, or
// an incompatible version wrote the directory. The caller must call close even if open fails.
func (d *dataDir) open() (err error) {
	if d.root == "" {
		return nil
	}
	if _, err := os.Lstat(d.path(obsoleteDir)); err == nil {
		return fmt.Errorf("data directory %s was written by an incompatible older version; run that version, or use an empty data directory", d.root)
	}

	err = cmp.Or(os.MkdirAll(d.root, 0o700), osfile.MakePrivateDir(d.path(raftDir)), osfile.MakePrivateDir(d.path(nodeDir)))
	if err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}

	d.lock, err = osfile.OpenPrivate(d.path(raftDir, lockFile), os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	switch locked, err := osfile.Lock(d.lock); {
	case err != nil:
		return fmt.Errorf("lock data directory %s: %w", d.root, err)
	case !locked:
		return fmt.Errorf("data directory %s is in use by another process; stop that process or use another directory", d.root)
	}
	return d.checkFormat()
}

func (d *dataDir) close() {
	if d.lock != nil {
		osfile.Unlock(d.lock)
		_ = d.lock.Close()
	}
}

// checkFormat reads the format file into d.format, and returns an error if another program or an incompatible version wrote it. If the
// file is missing, checkFormat creates it if the Raft directory has no data yet, and otherwise returns an error.
func (d *dataDir) checkFormat() error {
	path := d.path(raftDir, formatFile)
	switch text, err := os.ReadFile(path); {
	case err == nil && slices.Contains([]string{formatText, format1Text, migratingText}, string(text)):
		d.format = string(text)
		return nil
	case err == nil:
		return fmt.Errorf("%s has the unsupported format %.80q; use an empty data directory, or the Trunkline version that wrote it",
			d.root, bytes.TrimSpace(text))
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}

	if err := d.checkEmpty(path); err != nil {
		return err
	}
	return osfile.WritePrivate(path, []byte(formatText))
}

// checkEmpty tells a new directory from a damaged one when a required file is absent. If the Raft directory holds anything but the lock and
// format files, it returns an error that names the missing file.
func (d *dataDir) checkEmpty(missing string) error {
	entries, err := os.ReadDir(d.path(raftDir))
	for _, e := range entries {
		if e.Name() != lockFile && !strings.Contains(e.Name(), formatFile) {
			return fmt.Errorf("data directory is incomplete: %s exists but %s is missing; restore the missing file, or rejoin with an empty data directory",
				d.path(raftDir, e.Name()), missing)
		}
	}
	return err
}

// readState reads the node's state file. If the data directory is new or the node has no data directory, the result's Node field is empty.
// It returns an error if the state file is missing although Raft data exists.
func (d *dataDir) readState() (*nodeState, error) {
	s := &nodeState{Peers: map[string]peerState{}}
	path := d.path(nodeDir, stateFile)
	if path == "" {
		return s, nil
	}

	text, err := osfile.ReadPrivate(path, maxStateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return s, d.checkEmpty(path)
	}
	if err == nil {
		if err = json.Unmarshal(text, s); err != nil {
			err = d.explainFormat1State(text, err)
		}
	}
	return s, wrapf(err, "read node state from %s", path)
}

func (d *dataDir) writeState(s *nodeState) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil || d.root == "" {
		return err
	}
	return osfile.WritePrivate(d.path(nodeDir, stateFile), append(text, '\n'))
}
