package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestLostRoomFailsEveryCommandUntilItIsDiscarded(t *testing.T) {
	t.Parallel()
	original, dir, backup := newStoreWithARoom(t), t.TempDir(), t.TempDir()
	saveRoom(t, original, 2, "Attic", "kept")
	runStore(t, exitOK, original, "copy", "--to", dir, "--restore")
	expectMatch(t, runStore(t, exitOK, dir, "show", "Lobby", "--raw"), `^hi$`)
	_, err := os.Stat(filepath.Join(dir, "room-1", "saved-0000000000000002"))
	testenv.Check(t, err)

	testenv.Check(t, os.Remove(filepath.Join(dir, "room-1", "0000000000000002")))
	for _, args := range [][]string{{"list"}, {"show", "Lobby"}, {"copy", "--to", backup}} {
		expectMatch(t, runStore(t, exitFailed, dir, args...), `state is lost.*'trunkline store discard 1 --store STORE'`)
	}
	expectMatch(t, runStore(t, exitFailed, dir, "discard", "Attic", "Lobby", "9"), `(?s)"Lobby" is deleted.*"Attic": its state is not lost.*no such room`)
	expectMatch(t, runStore(t, exitOK, dir, "list"), `(?s)\n1 .*deleted.*\n2 +Attic +saved`)
	runStore(t, exitOK, dir, "copy", "--to", backup)
}
