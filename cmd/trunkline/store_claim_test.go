package main

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

const claimedName, claimedEpoch = "wallet:ann", 7

var claimedApp = wire.AppIDOf("chess")

// claimedRoom is the room claimedName in a store of its own.
type claimedRoom struct {
	t       *testing.T
	dir     string
	id      wire.RoomID
	backend *store.Writer // has opened the room before the command
}

func newClaimedRoom(t *testing.T) *claimedRoom {
	id, err := wire.RoomOf(claimedApp, claimedName)
	testenv.Check(t, err)
	r := &claimedRoom{t: t, dir: t.TempDir(), id: id}
	r.backend, _ = r.open()
	return r
}

func (r *claimedRoom) open() (*store.Writer, store.State) {
	writer, state, err := store.Open(r.t.Context(), store.Dir(r.dir), r.id, claimedEpoch)
	testenv.Check(r.t, err)
	return writer, state
}

func (r *claimedRoom) commit(state store.State) {
	testenv.Check(r.t, r.backend.Commit(r.t.Context(), state))
}

func (r *claimedRoom) deleteLeaving(outbox store.Outbox) {
	testenv.Check(r.t, r.backend.DeleteLeaving(r.t.Context(), store.Remains{Outbox: outbox}))
}

func (r *claimedRoom) claim(wantStatus int, flags ...string) string {
	r.t.Helper()
	return runStore(r.t, wantStatus, r.dir, append([]string{"claim", claimedName, "--app", claimedApp.String()}, flags...)...)
}

func (r *claimedRoom) expectState(want store.State) {
	r.t.Helper()
	if _, got := r.open(); !reflect.DeepEqual(got, want) {
		r.t.Errorf("the room has\n%+v, want\n%+v", got, want)
	}
}

func unsentPost(sender string) store.Outbox {
	post := store.Post{Target: "bank"}
	post.Number = wire.PostNumber{Epoch: claimedEpoch, Counter: 3}
	post.Data = []byte("pay")
	return store.Outbox{LastCounter: 3, Name: sender, Posts: []store.Post{post}}
}

// fullState has every part of a state but the kind.
func fullState(name string) store.State {
	return store.State{
		Name:      name,
		Content:   []byte("gold"),
		Handled:   []store.Message{{User: "ann", Seq: 4}},
		Failed:    []store.Message{{User: "bob", Seq: 2}},
		Requests:  []store.Request{{Key: [16]byte{1}, Status: 200, Response: []byte("\x00\x00ok")}},
		Alarm:     store.Alarm{Time: 5000, Retries: 1},
		Connected: []store.Player{{1}},
		Outbox:    unsentPost(name),
		Senders:   store.Senders{Horizon: 1, List: []store.Sender{{Room: 9, Last: wire.PostNumber{Epoch: 2, Counter: 1}, Arrival: 6}}},
	}
}

func TestClaimKeepsEverythingUnderTheNameAndFencesTheBackend(t *testing.T) {
	t.Parallel()
	r := newClaimedRoom(t)
	r.commit(fullState(""))

	expectMatch(t, r.claim(exitOK, "--keep"), `now has the name "wallet:ann"`)
	if err := r.backend.Commit(t.Context(), fullState("")); !errors.Is(err, store.ErrFenced) {
		t.Errorf("the backend's next commit returned %v, want ErrFenced", err)
	}
	r.expectState(fullState(claimedName))
}

func TestClaimReplacesANameThatIsOnlyTheID(t *testing.T) {
	t.Parallel()
	r := newClaimedRoom(t)
	state := fullState("")
	state.Outbox.Name = r.id.String()
	r.commit(state)
	testenv.Check(t, os.WriteFile(filepath.Join(r.dir, "room-"+r.id.String(), "name"), []byte(r.id.String()), 0o600))

	r.claim(exitOK, "--keep")
	r.expectState(fullState(claimedName))
}

func TestClaimDiscardsTheContentTheAlarmAndThePosts(t *testing.T) {
	t.Parallel()
	r := newClaimedRoom(t)
	before := fullState("")
	r.commit(before)

	expectMatch(t, r.claim(exitOK, "--discard"), "is deleted")
	expectMatch(t, runStore(t, exitOK, r.dir, "show", r.id.String()), `status +deleted`)
	if err := r.backend.Commit(t.Context(), before); !errors.Is(err, store.ErrFenced) {
		t.Errorf("the backend's next commit returned %v, want ErrFenced", err)
	}
	r.expectState(store.State{Requests: before.Requests, Outbox: store.Outbox{LastCounter: 3}, Senders: before.Senders})
}

func TestClaimResolvesTheUnsentPostsOfADeletedRoom(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]store.Outbox{"--keep": unsentPost(claimedName), "--discard": {LastCounter: 3}} {
		r := newClaimedRoom(t)
		r.deleteLeaving(unsentPost(""))

		r.claim(exitOK, flag)
		expectMatch(t, runStore(t, exitOK, r.dir, "show", r.id.String()), `status +deleted`)
		if _, got := r.open(); got.Content != nil || !reflect.DeepEqual(got.Outbox, want) {
			t.Errorf("%s left %+v, want only the outbox %+v", flag, got, want)
		}
	}
}

func TestClaimRefusesOtherRoomsAndChangesNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		want    string
		prepare func(*claimedRoom)
	}{
		{"already has its name", func(r *claimedRoom) { r.commit(fullState(claimedName)) }},
		{"already has its name", func(r *claimedRoom) { r.deleteLeaving(unsentPost(claimedName)) }},
		{"already has the kind match", func(r *claimedRoom) { r.commit(store.State{Kind: "match", Content: []byte("1:0")}) }},
		{"neither content nor unsent posts", func(r *claimedRoom) { r.deleteLeaving(store.Outbox{}) }},
		{"neither content nor unsent posts", func(*claimedRoom) {}},
		{"is not in the store; check the name and --app", func(r *claimedRoom) {
			r.dir = t.TempDir()
			saveRoom(t, r.dir, 1, "", "another room")
		}},
		{"set --store and --prefix", func(r *claimedRoom) { r.dir = t.TempDir() }},
	} {
		r := newClaimedRoom(t)
		c.prepare(r)
		before := readTree(t, r.dir)

		expectMatch(t, r.claim(exitFailed, "--keep"), c.want)
		expectMatch(t, r.claim(exitFailed, "--discard"), c.want)
		if !reflect.DeepEqual(readTree(t, r.dir), before) {
			t.Errorf("the refusal %q has changed the store", c.want)
		}
	}
}

func TestClaimSparesARoomThatGotItsNameSinceItWasRead(t *testing.T) {
	t.Parallel()
	r := newClaimedRoom(t)
	r.commit(fullState(claimedName))

	command := storeClaimCommand{Name: claimedName, Discard: true}
	if command.claim(t.Context(), store.Dir(r.dir), store.Room{ID: r.id, Epoch: claimedEpoch}) == nil {
		t.Error("the claim has succeeded")
	}
	r.expectState(fullState(claimedName))
}

func TestClaimNeedsANameAnAppAndOneChoice(t *testing.T) {
	t.Parallel()
	r := newClaimedRoom(t)
	r.commit(fullState(""))

	choice := `--keep .* trusts whatever a stranger may have written.*--discard deletes.*store show ` + r.id.String()
	expectMatch(t, r.claim(exitUsage), choice)
	expectMatch(t, r.claim(exitUsage, "--keep", "--discard"), choice)
	expectMatch(t, runStore(t, exitUsage, r.dir, "claim", claimedName, "--keep"), "--app")
	expectMatch(t, runStore(t, exitUsage, r.dir, "claim", r.id.String(), "--keep", "--app", claimedApp.String()), "is the room's ID")
	r.expectState(fullState(""))
}

func TestClaimByRootLeavesTheFilesToTheBackendsUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := newClaimedRoom(t)
	r.commit(fullState(""))
	folder := filepath.Join(r.dir, "room-"+r.id.String())
	files := func() []string {
		paths, err := filepath.Glob(filepath.Join(folder, "*"))
		testenv.Check(t, err)
		return append(paths, folder)
	}
	for _, path := range files() {
		testenv.Check(t, os.Chown(path, 1234, 5678))
	}

	r.claim(exitOK, "--keep")
	for _, path := range files() {
		info, err := os.Stat(path)
		testenv.Check(t, err)
		if user, group, _ := osfile.Owner(info); user != 1234 || group != 5678 {
			t.Errorf("%s belongs to %d:%d", path, user, group)
		}
	}
}
