//go:build e2e

package released

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	// wholeRoom matches the content that testdata/deltas.mjs commits.
	wholeRoom = `(?m)^\.{1000}abc`
	tooNew    = "newer SDK"
)

// expectOutput runs a program, matches its output, and reports whether it has succeeded.
func expectOutput(t *testing.T, pattern string, command ...string) bool {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if !regexp.MustCompile(pattern).Match(out) {
		t.Fatalf("%q prints %q, want %s (error %v)", command, out, pattern, err)
	}
	return err == nil
}

func useRoom(t *testing.T, checkout, dir, action, pattern string) {
	t.Helper()
	expectOutput(t, pattern, "node", "testdata/deltas.mjs", checkout, dir, action)
}

// newRoomWithDeltas returns a store whose room 1 has a delta as its newest state, from the SDK of a checkout.
func newRoomWithDeltas(t *testing.T, checkout string, isSealed bool) string {
	dir := t.TempDir()
	_, err := store.Check(t.Context(), store.Dir(dir))
	harness.Check(t, err)
	useRoom(t, checkout, dir, "deltas", "^undefined")
	if isSealed {
		useRoom(t, checkout, dir, "open", wholeRoom)
	}
	return dir
}

func filesOfRoom(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(filepath.Join(dir, "room-1"))
	harness.Check(t, err)
	files := map[string]string{}
	for _, entry := range entries {
		files[entry.Name()] = readFile(t, dir, "room-1/"+entry.Name())
	}
	return files
}

// rejectDeltas checks that a release without incremental commits fails on a delta and harms nothing, and that both ways back work.
func rejectDeltas(t *testing.T, old oldRelease) {
	expectFromOld := func(t *testing.T, dir, pattern string) {
		t.Helper()
		expectOutput(t, pattern, old.trunkline, "store", "show", "1", "--raw", "--store", dir)
		useRoom(t, old.checkout, dir, "read", pattern)
		useRoom(t, old.checkout, dir, "open", pattern)
		expectOutput(t, pattern, old.openRoom, dir)
	}

	for place, isSealed := range map[string]bool{"newest delta": false, "sealed delta": true} {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			dir := newRoomWithDeltas(t, root, isSealed)
			before := filesOfRoom(t, dir)
			for _, mode := range []string{"", "--restore", "--move"} {
				command := append([]string{old.trunkline, "store", "copy", "--store", dir, "--to", t.TempDir()}, strings.Fields(mode)...)
				if expectOutput(t, tooNew, command...) {
					t.Errorf("%q has succeeded", command)
				}
			}
			expectFromOld(t, dir, tooNew)
			after := filesOfRoom(t, dir)
			maps.DeleteFunc(after, func(name, _ string) bool { _, existed := before[name]; return !existed }) // the old openers' seals
			if !maps.Equal(before, after) {
				t.Errorf("the files %q have become %q", before, after)
			}

			useRoom(t, root, dir, "commit", wholeRoom)
			expectFromOld(t, dir, wholeRoom)
		})
		t.Run(place+" after a move", func(t *testing.T) {
			t.Parallel()
			dir, moved := newRoomWithDeltas(t, root, isSealed), t.TempDir()
			run(t, ".", harness.Binary(t), "store", "copy", "--store", dir, "--to", moved, "--move")
			expectFromOld(t, moved, wholeRoom)
			useRoom(t, old.checkout, moved, "commit", wholeRoom)
			useRoom(t, root, moved, "open", wholeRoom)
		})
	}
}

// exchangeDeltas checks that each version's commands and SDKs read the other's deltas.
func exchangeDeltas(t *testing.T, old oldRelease) {
	today := oldRelease{checkout: root, trunkline: harness.Binary(t), openRoom: harness.BuildGo(t, "test/released/testdata/openroom")}
	for way, versions := range map[string][2]oldRelease{"old to new": {old, today}, "new to old": {today, old}} {
		writer, reader := versions[0], versions[1]
		for place, isSealed := range map[string]bool{"newest delta": false, "sealed delta": true} {
			t.Run(place+" from "+way, func(t *testing.T) {
				t.Parallel()
				dir, restored := newRoomWithDeltas(t, writer.checkout, isSealed), t.TempDir()
				expectOutput(t, wholeRoom, reader.trunkline, "store", "show", "1", "--raw", "--store", dir)
				run(t, ".", reader.trunkline, "store", "copy", "--store", dir, "--to", restored, "--restore")
				useRoom(t, writer.checkout, restored, "read", wholeRoom)
				expectOutput(t, wholeRoom, reader.openRoom, newRoomWithDeltas(t, writer.checkout, isSealed))
				useRoom(t, reader.checkout, dir, "commit", wholeRoom)
				useRoom(t, writer.checkout, dir, "open", wholeRoom)
			})
		}
	}
}
