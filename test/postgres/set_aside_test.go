//go:build e2e

package postgres

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestSetAsideMovesOneStoreAndOverwritesNone(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	expect := func(command, want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), harness.Binary(t), append(strings.Fields("store "+command), "--store", server.URL)...)
		cmd.Env = []string{"HOME=" + t.TempDir()}
		out, _ := cmd.CombinedOutput()
		if got := string(out) + cmd.ProcessState.String(); !regexp.MustCompile("(?s)" + want).MatchString(got) {
			t.Errorf("store %s: want %s in:\n%s", command, want, got)
		}
	}

	expect("set-aside --prefix chess --to-prefix old", "Moved 0 files.*status 0") // there is no table yet
	for _, prefix := range []string{"chess", "go"} {
		bucket := store.Postgres{DB: openDB(t, server.URL), Prefix: prefix}
		_, err := store.Check(t.Context(), bucket)
		harness.Check(t, err)
		writer, _, err := store.Open(t.Context(), bucket, 1, 7)
		harness.Check(t, err)
		harness.Check(t, writer.Commit(t.Context(), store.State{Name: "Lobby", Content: []byte(prefix)}))
	}

	chess := store.Postgres{DB: openDB(t, server.URL), Prefix: "chess"}
	harness.Check(t, chess.Create(t.Context(), "store", "running-"+strings.Repeat("a", 32)+"-"+strings.Repeat("1", 16), []byte("{}")))
	expect("set-aside --prefix chess --to-prefix old", "serves the cluster aaaaaaaaaaaa.*--force.*status 1")

	expect("set-aside --prefix chess --to-prefix go --force", "is in use.*status 1")
	expect("set-aside --prefix chess --to-prefix old --force", "Moved [1-9].*status 0")
	expect("set-aside --prefix chess --to-prefix older", "Moved 0 files.*status 0")
	expect("show Lobby --raw --prefix old", "^chessexit status 0")
	expect("show Lobby --raw --prefix go", "^goexit status 0")
}
