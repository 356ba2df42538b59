package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/trust"
)

// stoppedNodeWithSnapshot starts a node, creates an app, saves a snapshot and stops the node. It returns the paths of the
// data directory and the snapshot.
func stoppedNodeWithSnapshot(t *testing.T) (dir, snapshot string) {
	dir, snapshot = t.TempDir(), writeFile(t, "table.snap", "old", 0o644)
	a := startNode(t, "serve", "--tls", "off", "--node-id", "n1", "--data-dir", dir)
	a.mustRun(t, "", "apps", "create")
	a.mustRun(t, "", "snapshot", "save", snapshot, "--overwrite")
	a.stop(t)
	return dir, snapshot
}

func TestOfflineCommandsPrintTablesAndJSON(t *testing.T) {
	t.Parallel()
	dir, snapshot := stoppedNodeWithSnapshot(t)
	if info, err := os.Stat(snapshot); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("saved snapshot: %v, %v; want mode 0600", info, err)
	}
	const snapshotKeys = "file cluster incarnation generation term index savedAt savedBy bytes apps backends rooms"
	for _, tc := range []struct{ args, text, keys string }{
		{"snapshot inspect " + snapshot, "apps      1\n", snapshotKeys},
		{"recover --yes --data-dir " + dir, "recovered  n1, generation", "cluster nodeId serverId term lastIndex generation newGeneration"},
		{"snapshot restore " + snapshot + " --yes --data-dir " + dir, restartHint + "\n" + adoptHint, snapshotKeys + " nodeId newGeneration"},
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != exitOK || !strings.Contains(term.out.String(), tc.text) {
			t.Errorf("%s: status %d: %s%s", tc.args, status, term.out.String(), term.err.String())
		}
		term = newTestCLI("")
		runCLI(t, term, strings.Fields(tc.args+" --json")...)
		var got map[string]any
		err := json.Unmarshal([]byte(term.out.String()), &got)
		for key := range strings.FieldsSeq(tc.keys) {
			if got[key] == nil {
				t.Errorf("%s --json lacks %s (%v): %s", tc.args, key, err, term.out.String())
			}
		}
	}
}

func TestDestructiveCommandsRequireConfirmation(t *testing.T) {
	t.Parallel()
	address := startFakeAdmin(t)
	dir, snap := stoppedNodeWithSnapshot(t)
	generation := func() uint32 {
		report, err := cluster.Recover(cluster.RecoverConfig{DataDir: dir})
		if err != nil {
			t.Fatal(err)
		}
		return report.Generation
	}
	cases := []struct{ args, word string }{
		{"leave --admin " + address, "n1"},
		{"force-remove n3 --admin " + address, "n3"},
		{"revoke n3 --admin " + address, "n3"},
		{"key drop 77aa0000 --admin " + address, "77aa0000"},
		{"apps delete dev --admin " + address, gameApp[:6]},
		{"snapshot restore " + snap + " --data-dir " + dir, "restore"},
		{"recover --data-dir " + dir, "n1"},
		{"recover --json --data-dir " + dir, "n1"},
	}
	before := generation()
	for _, tc := range cases {
		for typed, want := range map[string]string{"y\n": "trunkline: canceled", "": "to continue: \ntrunkline: canceled"} {
			term := newTestCLI(typed)
			if status := runCLI(t, term, strings.Fields(tc.args)...); status != exitFailed || !strings.Contains(term.err.String(), want) {
				t.Errorf("%s, typed %q: status %d: %s", tc.args, typed, status, term.err.String())
			}
		}
	}
	if generation() != before {
		t.Error("a canceled command changed the data directory")
	}
	for _, tc := range cases {
		term := newTestCLI(tc.word + "\n")
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != exitOK {
			t.Errorf("%s, confirmed: status %d: %s", tc.args, status, term.err.String())
		}
	}
}

func TestSnapshotSaveKeepsExistingFile(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "table.snap", "yesterday's", 0o600)
	term := newTestCLI("", "TRUNKLINE_ADMIN", startFakeAdmin(t))
	if status := runCLI(t, term, "snapshot", "save", file); status != exitFailed || !strings.Contains(term.err.String(), "--overwrite") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
	if text, err := os.ReadFile(file); string(text) != "yesterday's" {
		t.Errorf("the file has %q, %v", text, err)
	}
}

func TestDamagedSnapshotsAreNotKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	term := newTestCLI("")
	if status := runCLI(t, term, "snapshot", "save", filepath.Join(dir, "x"), "--admin", startFakeAdmin(t)); status != exitFailed || !strings.Contains(term.err.String(), "inspect ") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
	if list, _ := os.ReadDir(dir); len(list) != 0 {
		t.Errorf("%d files are left", len(list))
	}
	term = newTestCLI("")
	if status := runCLI(t, term, "snapshot", "restore", writeFile(t, "bad", "something else", 0o600), "--data-dir", dir, "--yes"); status != exitFailed || !strings.Contains(term.err.String(), "inspect ") {
		t.Errorf("status %d: %s", status, term.err.String())
	}
}

func TestKeygen(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.key")
	for _, tc := range []struct {
		args, wantErr string
		want          int
	}{
		{"keygen", "", exitOK},
		{"keygen my/shop", "letters", exitUsage},
		{"keygen cluster.key", "keygen -o cluster.key", exitUsage},
		{"keygen shop -o " + file, file, exitOK},
		{"keygen shop -o " + file, "already exists", exitFailed},
		{"keygen -o /nowhere/at/all", "create key file", exitFailed},
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != tc.want || !strings.Contains(term.err.String(), tc.wantErr) {
			t.Errorf("%s: status %d, %s", tc.args, status, term.err.String())
		}
		if printed := term.out.String() != ""; printed != (tc.args == "keygen") {
			t.Errorf("%s printed %q", tc.args, term.out.String())
		}
	}
	text, err := os.ReadFile(file)
	if err != nil || !bytes.HasPrefix(text, []byte("trunkline-key 1 shop\n")) {
		t.Errorf("the file: %q, %v", text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
	if keys, err := trust.LoadKeys(file); err != nil || keys.Name() != "shop" {
		t.Errorf("load key file: %v", err)
	}
}

func TestClusterCommandErrorsSuggestFix(t *testing.T) {
	t.Parallel()
	address := startNode(t, "dev", "--node-id", "n1", "--key-file", writeKeyFile(t)).adminURL()
	line := trust.NewSecret().Reveal()
	secret := writeFile(t, "secret", line+" primary\n", 0o600)
	whole := writeFile(t, "whole.key", "trunkline-key 1 shop\n"+line+" primary\n", 0o600)
	// An app secret is easily passed by mistake, because it has the same length as a cluster secret.
	appSecret := writeFile(t, "app.secret", line+"\n", 0o600)
	for _, tc := range []struct {
		args, wantErr string
		want          int
	}{
		{"members --node n9", `no live node is named "n9"`, exitFailed},
		{"force-remove n1 --yes", "leave", exitFailed},
		{"revoke N_1 --yes", "trunkline members", exitFailed},
		{"key use 00000000", "trunkline key status", exitFailed},
		{"dns explain 192.0.2.1", "--dns-zone", exitFailed},
		{"dns explain nowhere", "nowhere", exitUsage},
		{"key add --secret-file " + secret, "", exitOK},
		{"key add --secret-file " + whole, "", exitOK},
		{"key add --secret-file " + appSecret, "trunkline keygen", exitFailed},
		{"leave --yes --admin 127.0.0.1:1," + address, "exactly one", exitUsage},
		{"key add --secret-file /nowhere", "--secret-file", exitFailed},
		{"force-remove", "expected", exitUsage},
		{"snapshot restore x", "--data-dir", exitUsage},
		{"recover", "--data-dir", exitUsage},
	} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", address)
		if status := runCLI(t, term, strings.Fields(tc.args)...); status != tc.want || !strings.Contains(term.err.String(), tc.wantErr) {
			t.Errorf("%s: status %d, %s", tc.args, status, term.err.String())
		}
	}
}

func TestStatusShowsTheRelay(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	writeClusterRows(&out, &admin.ClusterStatus{Unreachable: []admin.NodePair{{From: "n2", To: "n3", Since: fakeNow, Via: "n1"}}})
	if want := "n2 and n3 cannot reach each other (since 2027-01-15T08:00:00Z); n1 relays their links"; !strings.Contains(out.String(), want) {
		t.Errorf("%q is missing: %s", want, out.String())
	}
}

func TestStatusShowsFailureTolerance(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	writeClusterRows(&out, &admin.ClusterStatus{AskedAt: "n1", Voters: []string{"n1", "n2", "n3"}, Nodes: []admin.NodeStatus{{NodeID: "n1"}}})
	for _, want := range []string{"none known at n1", "no quorum"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing: %s", want, out.String())
		}
	}
	for voters, want := range map[string]string{
		"eu1": "none may fail", "eu1 eu2 eu3": "1 more may fail", "eu1 eu2 us1": "1 more may fail",
		"eu1 us1 ap1": "1 more may fail, or any one region", "eu1 eu2 us1 us2 ap1": "2 more may fail, or any one region",
		"eu1 eu2 eu3 us1 ap1": "2 more may fail", "eu1 eu2 us1 us2 down": "1 more may fail",
	} {
		c := &admin.ClusterStatus{Voters: strings.Fields(voters)}
		for _, v := range c.Voters {
			n := admin.NodeStatus{NodeID: v, Region: v[:2]}
			if v == "down" {
				n.Error = "unreachable"
			}
			c.Nodes = append(c.Nodes, n)
		}
		if got := formatTolerance(c); got != want {
			t.Errorf("%s: %s", voters, got)
		}
	}
}

func TestForceRemoveWarnsAboutLiveNode(t *testing.T) {
	t.Parallel()
	for node, live := range map[string]bool{"n2": true, "n3": false} {
		term := newTestCLI(node+"\n", "TRUNKLINE_ADMIN", startFakeAdmin(t))
		if status := runCLI(t, term, "force-remove", node); status != exitOK {
			t.Fatalf("status %d: %s", status, term.err.String())
		}
		if strings.Contains(term.err.String(), "live now") != live || strings.Contains(term.out.String(), "was live") != live {
			t.Errorf("%s: prompt %q, output %q", node, term.err.String(), term.out.String())
		}
	}
}

func TestRestoreNamesWhatItCannotDecrypt(t *testing.T) {
	t.Parallel()
	dir, snapshot := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "table.snap")
	a := startNode(t, "serve", "--tls", "off", "--node-id", "n1", "--data-dir", dir)
	a.mustRun(t, "", "apps", "create", "game")
	a.mustRun(t, "", "apps", "webhook", "set", "game", "http://127.0.0.1:1/")
	saved := a.mustRun(t, "", "snapshot", "save", snapshot)
	otherKey := writeFile(t, "other.key", a.mustRun(t, "", "keygen", "trunkline"), 0o600)
	a.stop(t)
	if !strings.Contains(saved, "webhooks (1), with the secret") {
		t.Errorf("save printed %s", saved)
	}
	restore := []string{"snapshot", "restore", snapshot, "--data-dir", filepath.Join(t.TempDir(), "new"), "--key-file", otherKey}
	for _, tc := range []struct {
		flags  []string
		status int
		want   string
	}{
		{nil, exitFailed, "cannot decrypt webhooks (1)"}, // the prompt names the loss
		{[]string{"--yes"}, exitOK, "cannot decrypt webhooks (1)"},
		{[]string{"--yes", "--old-key-file", filepath.Join(dir, "node", "cluster.key")}, exitOK, "re-encrypted"},
	} {
		term := newTestCLI("")
		if status := runCLI(t, term, append(restore, tc.flags...)...); status != tc.status || !strings.Contains(term.out.String()+term.err.String(), tc.want) {
			t.Errorf("%q: status %d: %s%s", tc.flags, status, term.out.String(), term.err.String())
		}
	}
	// The secret may have been dropped since, so the prompt and the result both warn. The node's own key file needs no warning.
	restore = []string{"snapshot", "restore", snapshot, "--old-key-file", filepath.Join(dir, "node", "cluster.key"), "--data-dir"}
	for _, args := range [][]string{{t.TempDir()}, {t.TempDir(), "--yes"}, {t.TempDir(), "--yes", "--key-file", otherKey}} {
		term := newTestCLI("")
		runCLI(t, term, append(restore, args...)...)
		if strings.Contains(term.err.String(), "become valid again") == slices.Contains(args, "--key-file") {
			t.Errorf("%q: %s", args, term.err.String())
		}
	}
	term := newTestCLI("")
	if status := runCLI(t, term, "config", "check", "--tls", "off", "--data-dir", dir, "--join", "127.0.0.1:1"); status != exitOK {
		t.Errorf("--join with the key file in the data directory: %s", term.err.String())
	}
}
