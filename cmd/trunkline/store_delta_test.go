//go:build e2e

package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// writeDeltas leaves a delta as the newest record of room 1, and one behind a seal in room 2. Record 2 is the base of each.
const writeDeltas = `
import { Rope, directoryBucket, openStore } from "../../sdk/js/backend/backend.js";
const bucket = directoryBucket(process.argv[1]);
for (const [id, name] of [["1", "Newest"], ["2", "Sealed"]]) {
  const { writer } = await openStore(bucket, id, 1n);
  let content = new Rope(".".repeat(1000));
  for (const text of "abc") await writer.commit({ name, content: content = content.edit([[0, content.length], text]) });
}
await openStore(bucket, "2", 2n);`

var contentOfDeltas = strings.Repeat(".", 1000) + "abc"

func newStoreWithDeltas(t *testing.T) string {
	testenv.NeedTools(t, "node")
	dir := t.TempDir()
	_, err := store.Check(t.Context(), store.Dir(dir))
	testenv.Check(t, err)
	if out, err := exec.Command("node", "--input-type=module", "-e", writeDeltas, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if data := readTree(t, dir)["room-1/0000000000000004"]; !bytes.HasPrefix(data, []byte("TRS3")) {
		t.Fatalf("the newest record is not a delta: %q", data)
	}
	return dir
}

func TestStoreShowsDeltasAndCopiesThemAsFullRecords(t *testing.T) {
	t.Parallel()
	dir, backup, restored, moved := newStoreWithDeltas(t), t.TempDir(), t.TempDir(), t.TempDir()
	runStore(t, exitOK, dir, "copy", "--to", backup)
	expectMatch(t, runStore(t, exitOK, dir, "copy", "--to", backup, "--json"), `"rooms": 2,\s+"written": 0,`)
	runStore(t, exitOK, backup, "copy", "--to", restored, "--restore")
	runStore(t, exitOK, dir, "copy", "--to", moved, "--move")

	for _, place := range []string{dir, backup, restored, moved} {
		for folder, name := range map[string]string{"room-1": "Newest", "room-2": "Sealed"} {
			if got := runStore(t, exitOK, place, "show", name, "--raw"); !strings.HasPrefix(got, contentOfDeltas) { // a warning may follow
				t.Errorf("%s in %s has %q", name, place, got)
			}
			files := readTree(t, filepath.Join(place, folder))
			if place != dir && (len(files) != 3 || !bytes.HasPrefix(files["0000000000000004"], []byte("TRS1"))) {
				t.Errorf("%s in %s has %q, want one full record, the name and the marker", name, place, files)
			}
		}
	}
	for _, place := range []string{restored, moved} {
		if _, state, err := store.Open(t.Context(), store.Dir(place), 2, 3); err != nil || string(state.Content) != contentOfDeltas {
			t.Errorf("the room opens with %q (error %v)", state.Content, err)
		}
	}
}

func TestRoomWithoutItsBaseFailsEveryCommandUntilItIsDiscarded(t *testing.T) {
	t.Parallel()
	for id, name := range map[string]string{"1": "Newest", "2": "Sealed"} {
		dir, backup := newStoreWithDeltas(t), t.TempDir()
		testenv.Check(t, os.Remove(filepath.Join(dir, "room-"+id, "0000000000000002")))
		for _, args := range [][]string{{"list"}, {"show", name}, {"copy", "--to", backup}} {
			expectMatch(t, runStore(t, exitFailed, dir, args...), `state is lost.*'trunkline store discard `+id+` --store STORE'`)
		}
		expectMatch(t, runStore(t, exitOK, dir, "discard", name), "is deleted")
		runStore(t, exitOK, dir, "copy", "--to", backup)
	}
}
