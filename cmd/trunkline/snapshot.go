package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/osfile"
)

type snapshotCommand struct {
	Save    snapshotSaveCommand    `cmd:"" help:"Save a snapshot of a running node's table."`
	Restore snapshotRestoreCommand `cmd:"" help:"Restore a snapshot into the data directory of a stopped node."`
	Inspect snapshotInspectCommand `cmd:"" help:"Verify a snapshot and summarize its contents."`
}

type snapshotArg struct {
	File string `arg:"" help:"Path of the snapshot file."`
}

type snapshotOutput struct {
	File        string    `json:"file"`
	Cluster     string    `json:"cluster"`
	Incarnation string    `json:"incarnation"`
	Generation  uint32    `json:"generation"`
	Term        uint64    `json:"term"`
	Index       uint64    `json:"index"`
	SavedAt     time.Time `json:"savedAt"`
	SavedBy     string    `json:"savedBy"` // Raft server ID of the replica that saved the snapshot
	Bytes       int64     `json:"bytes"`   // size of the table
	Apps        int       `json:"apps"`
	Backends    int       `json:"backends"`
	Rooms       int       `json:"rooms"`
}

func writeSnapshotRows(t io.Writer, a snapshotOutput) {
	writeRow(t, "file", a.File)
	writeRow(t, "bytes", a.Bytes)
	writeRow(t, "cluster", fmt.Sprintf("%s (incarnation %s, generation %d)", a.Cluster, shortID(a.Incarnation), a.Generation))
	writeRow(t, "index", fmt.Sprintf("%d (term %d)", a.Index, a.Term))
	writeRow(t, "saved", fmt.Sprintf("%s by %s", a.SavedAt.UTC().Format(time.RFC3339), a.SavedBy))
	writeRow(t, "apps", a.Apps)
	writeRow(t, "backends", a.Backends)
	writeRow(t, "rooms", a.Rooms)
}

type snapshotSaveCommand struct {
	adminFlags
	outputFlags
	snapshotArg
	Overwrite bool `help:"Whether to overwrite an existing file."`
}

func (c *snapshotSaveCommand) Run(ctx context.Context, w *cli, client *admin.Client) error {
	if _, err := os.Lstat(c.File); err == nil && !c.Overwrite {
		return fmt.Errorf("save snapshot: %s already exists; choose another file or pass --overwrite", c.File)
	}
	// Download to a temporary file and verify it first, so that a failed download cannot replace a good snapshot.
	var out snapshotOutput
	err := osfile.Replace(c.File, func(f *os.File) (err error) {
		if err = client.DownloadSnapshot(ctx, f); err == nil {
			out, err = inspectSnapshot(f.Name())
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("save snapshot: %w", err)
	}
	out.File = c.File
	return c.print(w, out, func(t io.Writer) { writeSnapshotRows(t, out) })
}

type snapshotInspectCommand struct {
	outputFlags
	snapshotArg
}

func (c *snapshotInspectCommand) Run(w *cli) error {
	out, err := inspectSnapshot(c.File)
	if err != nil {
		return err
	}
	return c.print(w, out, func(t io.Writer) { writeSnapshotRows(t, out) })
}

func inspectSnapshot(path string) (snapshotOutput, error) {
	f, err := os.Open(path)
	if err != nil {
		return snapshotOutput{}, err
	}
	defer func() { _ = f.Close() }()
	i, err := cluster.InspectSnapshot(f)
	if err != nil {
		return snapshotOutput{}, fmt.Errorf("inspect %s: %w", path, err)
	}
	return snapshotOutput{
		File:    path,
		Cluster: i.Cluster.Name, Incarnation: hex.EncodeToString(i.Cluster.Incarnation[:]), Generation: i.Cluster.Generation, Term: i.Term, Index: i.Index,
		SavedAt: i.SavedAt, SavedBy: i.SavedBy, Bytes: i.Bytes, Apps: i.Stats.Apps, Backends: i.Stats.Backends, Rooms: i.Stats.Rows,
	}, nil
}

const restartHint = "Next: start this node without --join, then the others with --join. They will copy its table."

type dataDirFlag struct {
	DataDir string `help:"Data directory of the stopped node." placeholder:"DIR" required:""`
}

type snapshotRestoreCommand struct {
	outputFlags
	confirmFlag
	dataDirFlag
	snapshotArg
}

func (c *snapshotRestoreCommand) Run(w *cli) error {
	out, err := inspectSnapshot(c.File)
	if err != nil {
		return err
	}
	warning := fmt.Sprintf("This replaces the table in %s with %s (index %d, %d rooms) and starts a new cluster generation. Other nodes must copy the new table when they rejoin.", c.DataDir, c.File, out.Index, out.Rooms)
	if err := c.confirm(w, warning, "restore", "restore"); err != nil {
		return err
	}
	f, err := os.Open(c.File)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	done, err := cluster.RestoreSnapshot(c.DataDir, f)
	if err != nil {
		return fmt.Errorf("restore %s: %w", c.File, err)
	}
	restored := struct {
		snapshotOutput
		cluster.RestoreReport
	}{out, done}
	return c.print(w, restored, func(t io.Writer) {
		writeRow(t, "restored", fmt.Sprintf("%s, generation %d", c.DataDir, done.Generation))
		if len(done.Revoked) > 0 {
			writeRow(t, "revoked", strings.Join(done.Revoked, " "))
		}
		if len(done.Readmitted) > 0 {
			writeRow(t, "no longer revoked", strings.Join(done.Readmitted, " ")+": revoke them again")
		}
		writeRow(t, "Nodes that were revoked after the snapshot are no longer revoked: revoke them again. See docs/operations/backup.md.")
		writeRow(t, restartHint)
	})
}

type recoverCommand struct {
	outputFlags
	confirmFlag
	dataDirFlag
}

func (c *recoverCommand) Run(w *cli) error {
	found, err := cluster.Recover(cluster.RecoverConfig{DataDir: c.DataDir})
	if err != nil {
		return err
	}
	if !c.JSON {
		if err := c.print(w, found, func(t io.Writer) { writeRecoverRows(t, found) }); err != nil {
			return err
		}
	}
	warning := fmt.Sprintf("This makes %s the only voter. Changes after index %d are lost. Recover only the voter with the highest term, and then the highest index. The other nodes must rejoin.", found.Node, found.Index)
	if err := c.confirm(w, warning, "its name", found.Node); err != nil {
		if c.JSON {
			err = errors.Join(err, printJSON(w.stdout, found))
		}
		return err
	}
	done, err := cluster.Recover(cluster.RecoverConfig{DataDir: c.DataDir, Apply: true})
	if err != nil {
		return err
	}
	return c.print(w, done, func(t io.Writer) {
		writeRow(t, "recovered", fmt.Sprintf("%s, generation %d", done.Node, done.NewGeneration))
		writeRow(t, restartHint)
	})
}

func writeRecoverRows(t io.Writer, r cluster.RecoverReport) {
	writeRow(t, "node", fmt.Sprintf("%s (server %s)", r.Node, r.Server))
	writeRow(t, "cluster", fmt.Sprintf("%s (generation %d)", r.Cluster, r.Generation))
	writeRow(t, "term", r.Term)
	writeRow(t, "index", r.Index)
}
