//go:build e2e

package postgres

import (
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// copyStore runs 'trunkline store copy' between two locations with the prefix of the counter. It repeats a move that a busy room has
// outrun, as the error advises.
func copyStore(t *testing.T, from, to string, flags ...string) (output string, err error) {
	args := append([]string{"store", "copy", "--store", from, "--prefix", "counter", "--to", to, "--to-prefix", "counter"}, flags...)
	harness.WaitFor(t, "the copy to end", func() bool {
		var out []byte
		out, err = exec.CommandContext(t.Context(), harness.Binary(t), args...).CombinedOutput()
		output = string(out)
		return !strings.Contains(output, "a backend keeps") && !strings.Contains(output, "try again if a backend has the room")
	})
	for _, location := range []string{from, to} {
		address, _ := url.Parse(location)
		if password, has := address.User.Password(); has && strings.Contains(output, password) {
			t.Errorf("the output has a password: %s", output)
		}
	}
	return output, err
}

// No backend is stopped, although the manual says so. Each stays connected on a store that has moved away.
//
// Proves rules copy.2 and copy.6.
func TestStoreMovesUnderRunningBackends(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	server := startServer(t)
	mustCopy := func(from, to string, flags ...string) {
		t.Helper()
		if output, err := copyStore(t, from, to, flags...); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
	}
	g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: server.URL}
	g.startBackend("Go")
	g.token = g.app.IssueToken(t, g.node, "ann")
	finish := g.startLoad()

	for _, language := range []string{"JavaScript", "Go"} {
		name, dir := strings.ToLower(language), filepath.Join(t.TempDir(), "rooms")
		execute(t, server.URL, "CREATE DATABASE "+name)
		next := strings.Replace(server.URL, "/postgres?", "/"+name+"?", 1)
		g.waitForProgress()
		mustCopy(g.url, dir)
		mustCopy(dir, next)
		forBothSDKs(t, "starts on no backup", func(t *testing.T, run driver) {
			expectError(t, run(t.Context(), "check", location{url: next, prefix: "counter"}), "not for backends: this is a backup")
		})

		g.waitForProgress()
		mustCopy(g.url, dir, "--move", "--force")
		mustCopy(dir, next, "--move")
		g.url = next
		g.startBackend(language)
	}
	g.waitForProgress()
	g.expectAllStored(finish)

	wrongPassword := strings.Replace(server.URL, "@", "x@", 1)
	if output, err := copyStore(t, g.url, wrongPassword); err == nil || !strings.Contains(output, "the password in --to") {
		t.Errorf("with a wrong password: %v: %s", err, output)
	}
}
