package main

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

type snapshotCommand struct {
	Save    snapshotSaveCommand    `cmd:"" help:"Save a snapshot of a running node's table."`
	Restore snapshotRestoreCommand `cmd:"" help:"Restore a snapshot into a new data directory, or that of a stopped node."`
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
	// Encrypted lists the snapshot's encrypted records (certificates, webhooks and share links), which only a key file can decrypt.
	Encrypted []cluster.SealedRecord `json:"encrypted,omitempty"`

	info cluster.SnapshotInfo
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
	if len(a.Encrypted) > 0 {
		writeRow(t, "encrypted", describeRecords(a.Encrypted)+"; keep that key file with the snapshot")
	}
}

// describeRecords counts encrypted records by kind and names their secrets, as in "webhooks (2), with the secret bd7daf43a0fea9b2".
func describeRecords(records []cluster.SealedRecord) string {
	counts, secrets := map[string]int{}, map[string]bool{}
	for _, r := range records {
		kind, _, _ := strings.Cut(r.Name, "/")
		counts[kind]++
		secrets[string(r.Secret)] = true
	}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		kinds = append(kinds, fmt.Sprintf("%s (%d)", kind, counts[kind]))
	}
	return strings.Join(kinds, ", ") + ", with the secret " + strings.Join(slices.Sorted(maps.Keys(secrets)), " and ")
}

// describeLostRecords returns a message about a snapshot's records that the restored node cannot decrypt, or else about those for which
// that was not checked. The message names the flag with which to pass a key file. It is "" if there are no such records.
func describeLostRecords(r cluster.RecordsReport) string {
	switch {
	case len(r.Unreadable) > 0:
		return "The node cannot decrypt " + describeRecords(r.Unreadable) + ". To keep them, restore with that secret's key file as --old-key-file."
	case len(r.Unchecked) > 0:
		return "The node must decrypt " + describeRecords(r.Unchecked) + ". To check that it can, restore with its --key-file."
	}
	return ""
}

// describeKeyRisks returns a warning about the records that a restored node may be unable to decrypt, or "" if there is no risk. If the
// node adopts the old key file, the text begins with the warning that dropped secrets become valid again.
func describeKeyRisks(r cluster.RecordsReport) string {
	if !r.AdoptedOldKeyFile {
		return describeLostRecords(r)
	}
	return strings.TrimSpace("The data directory is new, so the secrets of --old-key-file become valid again. If one was dropped since, " +
		"restore into an empty directory with a newer --key-file, or one from 'trunkline keygen'. " + describeLostRecords(r))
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

	// Download the snapshot to a temporary file, and move it into place once it is verified, so that a failure cannot replace a good one.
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
	return c.printResult(w, out, err, func(t io.Writer) { writeSnapshotRows(t, out) })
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
		Encrypted: cluster.SealedRecords(i), info: i,
	}, nil
}

const restartHint = "Next: start this node without --join or --bootstrap-expect, then the others with --join. They will copy its table."

const (
	storesWarning = "If the directory belongs to a cluster, this node takes over that cluster's stores. For a drill, restore into a new directory."
	adoptHint     = "If backends then show foreign-store, run 'trunkline apps adopt-store BACKEND' for each app. In a drill, use a copy of the store."
)

type dataDirFlag struct {
	DataDir string `help:"Data directory of the stopped node." placeholder:"DIR" required:""`
}

type snapshotRestoreCommand struct {
	outputFlags
	confirmFlag
	dataDirFlag
	snapshotArg
	KeyFile    string `help:"Key file of the node, if it runs with --key-file." placeholder:"FILE"`
	OldKeyFile string `help:"Key file from the time of the snapshot. A new data directory without --key-file keeps a copy." placeholder:"FILE"`
	NodeID     string `help:"Name of the node, for a new data directory. Default: the host name." placeholder:"NAME" case:"lower"`

	PreviousDataDir []string `help:"Data directories of other stopped nodes, from which to keep the current secrets, bans and revoked nodes." placeholder:"DIR"`
}

// returnToOwners must follow a check too, which opens the directories' logs.
func (c *snapshotRestoreCommand) returnToOwners() (err error) {
	for _, dir := range append([]string{c.DataDir}, c.PreviousDataDir...) {
		err = errors.Join(err, cluster.ReturnToOwner(dir))
	}
	return err
}

// describeRevivals returns a warning about the revocations that a restore cannot keep, or "" if it keeps all.
func describeRevivals(r cluster.RevocationsReport) string {
	unknown := slices.DeleteFunc(slices.Clone(r.Secrets), func(app cluster.AppSecrets) bool { return app.IsCurrent })
	switch {
	case r.KeptFrom == "":
		return "No newer table is at hand, so this undoes every ban, revoked node or share link, removed secret, and change of logins or " +
			"routes since the snapshot. To keep them, pass a stopped node's directory as --previous-data-dir, or repeat them afterward. " +
			describeSecrets(unknown)
	case len(unknown) > 0:
		return "Apps that were deleted since the snapshot return with their old secrets. " + describeSecrets(unknown)
	}
	return ""
}

func describeSecrets(apps []cluster.AppSecrets) string {
	var parts []string
	for _, app := range apps {
		parts = append(parts, cmp.Or(app.Name, shortID(app.App))+": "+strings.Join(app.Fingerprints, " "))
	}
	if len(parts) == 0 {
		return ""
	}
	return "These secrets are then valid: " + strings.Join(parts, "; ") + "."
}

func describeRestoreRisks(r cluster.RestoreReport) string {
	return strings.TrimSpace(describeRevivals(r.RevocationsReport) + " " + describeKeyRisks(r.RecordsReport))
}

func (c *snapshotRestoreCommand) Run(w *cli) error {
	out, err := inspectSnapshot(c.File)
	if err != nil {
		return err
	}
	host, _ := os.Hostname() // RestoreSnapshot rejects an empty name
	cfg := cluster.RestoreConfig{
		DataDir: c.DataDir, NodeID: cmp.Or(c.NodeID, strings.ToLower(host)),
		KeyFile: c.KeyFile, OldKeyFile: c.OldKeyFile, PreviousDataDirs: c.PreviousDataDir,
	}
	planned, err := cluster.CheckRestore(cfg, out.info)
	if err := errors.Join(err, c.returnToOwners()); err != nil {
		return fmt.Errorf("restore %s: %w", c.File, err)
	}

	warning := fmt.Sprintf("This replaces the table in %s with %s (index %d, %d rooms) and starts a new cluster generation. Other nodes must copy the new table when they rejoin.", c.DataDir, c.File, out.Index, out.Rooms)
	if err := c.confirm(w, strings.TrimSpace(warning+" "+storesWarning+" "+describeRestoreRisks(planned)), "restore", "restore"); err != nil {
		return err
	}

	f, err := os.Open(c.File)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	done, err := cluster.RestoreSnapshot(cfg, f)
	if err := errors.Join(err, c.returnToOwners()); err != nil {
		return fmt.Errorf("restore %s: %w", c.File, err)
	}

	restored := struct {
		snapshotOutput
		cluster.RestoreReport
	}{out, done}
	if risks := describeRestoreRisks(done); risks != "" {
		_, _ = fmt.Fprintln(w.stderr, "Warning:", escapeControls(risks))
	}
	return c.print(w, restored, func(t io.Writer) { writeRestoreRows(t, c.DataDir, done) })
}

func writeRestoreRows(t io.Writer, dir string, done cluster.RestoreReport) {
	writeRow(t, "restored", fmt.Sprintf("%s, generation %d", dir, done.Generation))
	writeRow(t, "node", done.Node)
	if done.Reencrypted > 0 {
		writeRow(t, "re-encrypted", fmt.Sprintf("%d of the records, with the current secret", done.Reencrypted))
	}
	for _, r := range done.Unreadable {
		writeRow(t, "unreadable", r.Name)
	}
	if len(done.Revoked) > 0 {
		writeRow(t, "revoked", strings.Join(done.Revoked, " "))
	}
	if done.KeptFrom != "" {
		writeRow(t, "kept", "the secrets, logins, routes, bans and revoked nodes in "+done.KeptFrom)
	}
	writeRow(t, "Invites are cancelled. User names and usage are not in a snapshot: they stay in logins.db and usage.db.")
	writeRow(t, restartHint)
	writeRow(t, adoptHint)
}

type recoverCommand struct {
	outputFlags
	confirmFlag
	dataDirFlag
}

func (c *recoverCommand) run(apply bool) (cluster.RecoverReport, error) {
	report, err := cluster.Recover(cluster.RecoverConfig{DataDir: c.DataDir, Apply: apply})
	return report, errors.Join(err, cluster.ReturnToOwner(c.DataDir))
}

func (c *recoverCommand) Run(w *cli) error {
	found, err := c.run(false)
	if err != nil {
		return err
	}
	if !c.JSON {
		if err := c.print(w, found, func(t io.Writer) { writeRecoverRows(t, found) }); err != nil {
			return err
		}
	}

	warning := fmt.Sprintf("This makes %s the only voter. Changes after index %d are lost. Recover only the voter with the highest term, and then the highest index. The other nodes must rejoin.", found.Node, found.Index)
	risks := strings.TrimSpace("Repeat any ban, revocation or removal of a secret that this node has missed. " + describeSecrets(found.Secrets))
	if err := c.confirm(w, warning+" "+storesWarning+" "+risks, "its name", found.Node); err != nil {
		if c.JSON {
			// With --json, the dry run's report was held back so that the output is one document. No other report follows now.
			err = errors.Join(err, printJSON(w.stdout, found))
		}
		return err
	}

	done, err := c.run(true)
	if err == nil {
		_, _ = fmt.Fprintln(w.stderr, "Warning:", escapeControls(risks))
	}
	return c.printResult(w, done, err, func(t io.Writer) {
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
