//go:build e2e

package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// inspectedGame is a typed backend with one player, and a way to reach its rooms with 'trunkline rooms'.
type inspectedGame struct {
	*testing.T
	flags  []string
	player *outputBuffer
	store  string
}

// run checks a command's exit status, and that its output contains want.
func (g inspectedGame) run(status int, want, stdin, command string, args ...string) (stdout string) {
	g.Helper()
	term := newTestCLI(stdin)
	got := runCLI(g.T, term, slices.Concat([]string{"rooms", command}, g.flags, args)...)
	if all := term.out.String() + term.err.String(); got != status || !strings.Contains(all, want) || strings.Contains(all, "\x1b") {
		g.Fatalf("%s %q: got status %d, want %d with %q:\n%s", command, args, got, status, want, all)
	}
	return term.out.String()
}

func (g inspectedGame) show() (room admin.Inspection) {
	g.Helper()
	testenv.Check(g.T, json.Unmarshal([]byte(g.run(exitOK, "", "", "show", "bag:ann", "--json")), &room))
	return room
}

// The commands use a node other than the backend's, whose client port requires TLS. The app's ID does not derive from its secret.
func TestInspectorRepairsATypedRoom(t *testing.T) {
	testenv.NeedTools(t, "node", "sed")
	if _, err := os.Stat("../../sdk/js/node_modules"); err != nil {
		testenv.SkipOrFail(t, "sdk/js has no node_modules; run npm ci there")
	}
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	writeCertificate(t, cert, key)
	first := startNode(t, "serve", "--node-id", "n1", "--data-dir", filepath.Join(dir, "n1"), "--tls", "off")
	second := startNode(t, "serve", "--node-id", "n2", "--data-dir", filepath.Join(dir, "n2"), "--tls", "on", "--tls-cert", cert, "--tls-key", key,
		"--join", strings.TrimSpace(first.mustRun(t, "", "invite")))
	_, port, _ := strings.Cut(second.ports.Client[0], ":")

	for way, app := range map[string]string{"admin port": strings.Repeat("a", 64), "client port": strings.Repeat("c", 64)} {
		t.Run(way, func(t *testing.T) {
			secret := "canary-of-the-inspector-" + app[:8]
			secretFile := writeFile(t, "secret", secret, 0o600)
			second.mustRun(t, "", "apps", "create", "--id", app, "--secret-file", secretFile)
			g := inspectedGame{T: t, player: new(outputBuffer), store: t.TempDir(), flags: []string{"--app", app, "--admin", second.adminURL()}}
			if way == "client port" {
				g.flags = []string{"--app", app, "--url", "https://localhost:" + port, "--ca", cert, "--app-secret-file", secretFile}
			}

			testenv.Go(t, func(ctx context.Context) error {
				cmd := exec.CommandContext(ctx, "node", "testdata/inspected.mjs", first.ports.Tunnel[0], "http://"+first.ports.Client[0], app, g.store)
				cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "APP_SECRET="+secret), g.player, os.Stderr
				return cmd.Run()
			})
			g.player.await(t, "ready")
			t.Setenv("TMPDIR", t.TempDir()) // for the failed edits

			g.checkCalls()
			g.checkEdits()
			g.checkMissingRooms()
			g.checkRemovals()
		})
	}
}

func (g inspectedGame) checkCalls() {
	for range 2 {
		g.run(exitOK, "100\n", "", "call", "bag:ann", "credit", "100", "--key", "order-1")
	}
	g.player.await(g.T, `"coins":100`)
	g.run(exitFailed, "other arguments", "", "call", "bag:ann", "credit", "5", "--key", "order-1")
	g.run(exitFailed, `"negative": "got -1"`, "", "call", "bag:ann", "credit", "--", "-1")
	g.run(exitFailed, "credit", "", "call", "bag:ann", "open")
	g.run(exitFailed, `out of \x1b[2Jstock`, "", "call", "bag:ann", "crash")
	for _, want := range []string{"online    ann", "expire", "bag.crash", `"coins": 100`} {
		g.run(exitOK, want, "", "show", "bag:ann")
	}
}

func (g inspectedGame) checkEdits() {
	revision := g.show().Revision
	state := strings.Replace(g.run(exitOK, "revision "+revision, "", "show", "bag:ann", "--state"), "100", "200", 1)
	g.run(exitOK, "now has revision", "\ufeff"+state, "edit", "bag:ann", "--file", "-", "--revision", revision)
	g.player.await(g.T, `{"zone":"north","coins":200,"id":9007199254740991}`)
	g.run(exitFailed, "has changed", `{"coins":1}`, "edit", "bag:ann", "--file", "-", "--revision", revision)
	g.run(exitFailed, "has changed", "", "delete", "bag:ann", "--yes", "--revision", revision)

	g.Setenv("VISUAL", "sed -i.bak 's/north/far south/'")
	g.run(exitOK, "now has revision", "", "edit", "bag:ann")
	g.player.await(g.T, `{"zone":"far south","coins":200,"id":9007199254740991}`)
}

func (g inspectedGame) checkMissingRooms() {
	g.run(exitFailed, "does not exist", "", "show", "bag:anne")
	g.run(exitFailed, "does not exist", "", "call", "bag:anne", "credit", "1")
	g.run(exitFailed, "unknown kind", "", "show", "bga:ann")
	g.run(exitFailed, "cannot load", "", "show", "broken:1")

	term := newTestCLI("")
	runCLI(g.T, term, "store", "list", "--store", g.store)
	if list := term.out.String(); strings.Count(list, "\n") != 2 || !strings.Contains(list, `{"zone":"far south","coins":200`) {
		g.Errorf("the store should have only bag:ann:\n%s", list)
	}
}

func (g inspectedGame) checkRemovals() {
	task := g.show().Tasks[0].ID
	g.run(exitOK, "canceled", "", "cancel-task", "bag:ann", task)
	g.run(exitFailed, "no such task", "", "cancel-task", "bag:ann", task)

	g.run(exitFailed, "did not match", "no\n", "delete", "bag:ann")
	if room := g.show(); room.Phase != "present" || len(room.Tasks) > 0 {
		g.Fatalf("got %+v", room)
	}
	g.run(exitOK, "is deleted", "delete\n", "delete", "bag:ann")
	testenv.WaitFor(g.T, "the deletion", func() bool {
		term := newTestCLI("")
		runCLI(g.T, term, "store", "list", "--store", g.store)
		return strings.Contains(term.out.String(), "deleted") || !strings.Contains(term.out.String(), "far south")
	})
}
