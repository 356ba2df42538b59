package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func newStoreWithARoom(t *testing.T) string {
	dir := t.TempDir()
	_, err := store.Check(t.Context(), store.Dir(dir))
	testenv.Check(t, err)
	saveRoom(t, dir, 1, "Lobby", "hi")
	return dir
}

func TestStoreCopyBacksUpRestoresAndMoves(t *testing.T) {
	t.Parallel()
	dir, root := newStoreWithARoom(t), t.TempDir()
	backup, restored := filepath.Join(root, "backup"), filepath.Join(root, "restored")
	expectMatch(t, runStore(t, exitOK, dir, "copy", "--to", backup), `(?s)verified: 1\. Written: 1, .*is a backup.*copying: 1 of 1 rooms`)
	expectMatch(t, runStore(t, exitOK, dir, "copy", "--to", backup, "--json"), `"rooms": 1,\s+"written": 0,`)
	expectMatch(t, runStore(t, exitOK, backup, "list"), `(?s)Lobby +saved.*warning: this is a backup`)

	expectMatch(t, runStore(t, exitOK, backup, "copy", "--to", restored, "--to-prefix", "a/b", "--restore"),
		`(?s)to ".*restored", prefix "a/b"\..*is restored.*new, empty target.*adopt-store`)
	expectMatch(t, runStore(t, exitOK, restored, "show", "Lobby", "--raw", "--prefix", "a/b"), `^hi$`)
	expectMatch(t, runStore(t, exitFailed, backup, "copy", "--to", restored, "--to-prefix", "a/b", "--restore"), `has other rooms`)

	expectMatch(t, runStore(t, exitOK, dir, "copy", "--to", backup, "--move"), `(?s)Start the backends on the target\.\ncopying.*closing the source: 1 of 1`)
	expectMatch(t, runStore(t, exitOK, dir, "copy", "--to", backup, "--move"), `An earlier run`)
	expectMatch(t, runStore(t, exitOK, dir, "list"), `(?s)Lobby +saved.*warning: .*has moved this store`)
	expectMatch(t, runStore(t, exitOK, backup, "show", "Lobby", "--raw"), `^hi$`)
}

// A backend opens a deleted room for each retry of its posts, which replaces the tombstone with a seal.
func TestBackupHasADeletedRoomWhosePostIsBeingRetried(t *testing.T) {
	t.Parallel()
	dir, backup, restored := newStoreWithARoom(t), t.TempDir(), t.TempDir()
	post := wire.BatchedPost{Number: wire.PostNumber{Epoch: 8, Counter: 1}, Time: 1800000000000, Data: []byte("item")}
	outbox := store.Outbox{LastCounter: 1, Name: "Lobby", Posts: []store.Post{{BatchedPost: post, Target: "vault"}}}
	writer, _, err := store.Open(t.Context(), store.Dir(dir), 1, 1<<63+8)
	testenv.Check(t, err)
	testenv.Check(t, writer.DeleteLeaving(t.Context(), store.Remains{Outbox: outbox}))
	_, _, err = store.Open(t.Context(), store.Dir(dir), 1, 1<<63+9)
	testenv.Check(t, err)

	runStore(t, exitOK, dir, "copy", "--to", backup)
	runStore(t, exitOK, backup, "copy", "--to", restored, "--restore")
	for _, place := range []string{dir, backup, restored} {
		expectMatch(t, runStore(t, exitOK, place, "list", "--json"), `(?s)"status": "deleted".*"unsentPosts": 1,`)
	}
	if _, state, err := store.Open(t.Context(), store.Dir(restored), 1, 1<<63+10); err != nil || !reflect.DeepEqual(state, store.State{Outbox: outbox}) {
		t.Errorf("the restored room is %+v, %v, want only the outbox %+v", state, err, outbox)
	}
}

func TestStoreCopyRefusesBadInput(t *testing.T) {
	t.Parallel()
	dir, root := newStoreWithARoom(t), t.TempDir()
	to, before := filepath.Join(root, "new"), readTree(t, dir)
	for _, c := range []struct {
		status     int
		from, want string
		args       []string
	}{
		{exitUsage, dir, "missing flags: --to", nil},
		{exitUsage, dir, "must not be empty", []string{"--to", ""}},
		{exitUsage, dir, "the same store", []string{"--to", dir}},
		{exitUsage, dir, "mutually exclusive", []string{"--to", to, "--move", "--restore"}},
		{exitFailed, to, "set --store", []string{"--to", dir, "--move"}},
		{exitUsage, dir, "invalid --parallel", []string{"--to", to, "--parallel", "0"}},
		{exitUsage, dir, "--to-table applies only", []string{"--to", to, "--to-table", "saves"}},
		{exitUsage, dir, "invalid --to: use postgres", []string{"--to", "postgres://ann:canary/x@127.0.0.1/game"}},
		{exitUsage, dir, "invalid --to: use a directory", []string{"--to", "mysql://ann:canary@127.0.0.1/game"}},
		{exitUsage, dir, "invalid --to: the address must have no user", []string{"--to", "http://ann:canary@127.0.0.1/game"}},
		{exitUsage, dir, "unexpected URL", []string{"--to", to, "postgres://ann:canary@127.0.0.1/game"}},
		{exitFailed, dir, "check that PostgreSQL runs", []string{"--to", "host='" + root + "' user=ann password=canary"}},
		{exitFailed, dir, "inside the source", []string{"--to", filepath.Join(dir, "backup")}},
		{exitFailed, dir, "inside the source", []string{"--to", dir, "--to-prefix", "a/b"}},
		{exitFailed, dir, "has the source's ID.*swapped", []string{"--to", dir + "/.", "--move"}},
		{exitFailed, dir, "its parent exists", []string{"--to", filepath.Join(to, "below")}},
		{exitFailed, root, "neither rooms nor .* set --store", []string{"--to", to}},
		{exitFailed, to, "set --store", []string{"--to", dir}},
	} {
		got := runStore(t, c.status, c.from, append([]string{"copy"}, c.args...)...)
		expectMatch(t, got, c.want)
		if strings.Contains(got, "canary") {
			t.Errorf("the output has the password: %s", got)
		}
	}
	if created, _ := os.ReadDir(root); len(created) > 0 || !reflect.DeepEqual(readTree(t, dir), before) {
		t.Errorf("a refused command has changed the source, or created %v", created)
	}
}

func TestStoreCopyByRootLeavesTheFilesToTheirOwner(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const user = 54321
	dir, to := newStoreWithARoom(t), t.TempDir()
	other := filepath.Join(to, "notes")
	testenv.Check(t, os.WriteFile(other, nil, 0o600))
	testenv.Check(t, os.Chown(to, user, user))
	runStore(t, exitOK, dir, "copy", "--to", to, "--move")
	testenv.Check(t, filepath.Walk(to, func(path string, info fs.FileInfo, err error) error {
		if owner, _, _ := osfile.Owner(info); (owner == user) == (path == other) {
			t.Errorf("%s belongs to user %d", path, owner)
		}
		return err
	}))
}

// Proves rule copy.1.
func TestStoreCopyKeepsTheRoomsOfEveryRelease(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 3 { // sdk/store has the rooms of 0.2.0
			continue
		}
		root := formats.Unpack(t, release.Commit).Path("stores")
		for _, app := range storedApps {
			from, to := store.Dir(filepath.Join(root, app)), store.Dir(t.TempDir())
			runStore(t, exitOK, string(from), "copy", "--to", string(to), "--restore")
			checkSameRooms(t, from, to)
		}
	}
}

// Proves rule 29.2.
func TestBackupOfEveryReleaseRestoresAndContinues(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 6 { // these releases have no `store copy`
			continue
		}
		f := formats.Unpack(t, release.Commit)
		for _, name := range []string{"stores/go", "stores/js", "typed"} {
			backup, restored := f.Path("backups", name), t.TempDir()
			runStore(t, exitOK, backup, "copy", "--to", restored, "--restore")
			runStore(t, exitOK, f.Path(name), "copy", "--to", backup)
			runStore(t, exitFailed, restored, "copy", "--to", backup) // the backup still belongs to its source
			checkSameRooms(t, store.Dir(f.Path(name)), store.Dir(restored))
		}
	}
}

// checkSameRooms fences the rooms of both stores.
func checkSameRooms(t *testing.T, from, to store.Dir) {
	t.Helper()
	ids, err := store.ListRooms(t.Context(), from)
	if err != nil || len(ids) == 0 {
		t.Fatalf("%s has no rooms: %v", from, err)
	}
	for _, id := range ids {
		_, want, err := store.Open(t.Context(), from, id, 1<<64-2)
		testenv.Check(t, err)
		if _, got, err := store.Open(t.Context(), to, id, 1<<64-2); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("room %v of %s: got %+v, %v, want %+v", id, from, got, err, want)
		}
	}
}
