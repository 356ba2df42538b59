//go:build e2e

package released

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// senders are the rooms that post to counterRoom, with the method of the request that makes them do so.
var senders = map[string]string{"living": http.MethodPut, "deleted": http.MethodDelete}

// keepPosts has an old backend meet first the target of two posts, and then their senders.
func keepPosts(t *testing.T, old oldRelease) {
	newGo, newJS := newCounters(t)
	for _, programs := range [][3]counterProgram{{newGo, old.jsCounter, newJS}, {newJS, old.goCounter, newGo}} {
		t.Run("posts and "+programs[1].name, func(t *testing.T) {
			t.Parallel()
			r := newTravelingRoom(t, harness.Binary(t))
			first, oldBackend := r.postToOldBackend(programs[0], programs[1])
			first.Kill()
			r.expectSendersRefused(oldBackend)
			last := r.start(programs[2], shortRejoinWait)
			oldBackend.Stop()
			r.expectPostsOn(last)
		})
	}
}

// exchangePosts posts from each SDK of a release to the other language's current one and back, at nodes of both ages.
func exchangePosts(t *testing.T, old oldRelease) {
	newGo, newJS := newCounters(t)
	for _, c := range []struct {
		sender, target counterProgram
		node           string
	}{
		{old.goCounter, newJS, old.trunkline},
		{old.jsCounter, newGo, harness.Binary(t)},
		{newGo, old.jsCounter, old.trunkline},
		{newJS, old.goCounter, harness.Binary(t)},
	} {
		t.Run("posts from "+c.sender.name+" to "+c.target.name, func(t *testing.T) {
			t.Parallel()
			r := newTravelingRoom(t, c.node)
			_, target := r.separateSenders(c.sender, c.target)
			for sender, method := range senders {
				r.expectStatus(method, sender+"?"+counterRoom, http.StatusOK)
			}
			r.expectPostsOn(target)
		})
	}
}

// sendRegionalPosts has an old SDK or node, which may predate the regions of posts, deliver stored posts that name one.
func sendRegionalPosts(t *testing.T, old oldRelease) {
	newGo, newJS := newCounters(t)
	for _, c := range []struct {
		sender counterProgram
		node   string
	}{{old.goCounter, harness.Binary(t)}, {old.jsCounter, harness.Binary(t)}, {newGo, old.trunkline}, {newJS, old.trunkline}} {
		t.Run("posts with a region from "+c.sender.name, func(t *testing.T) {
			t.Parallel()
			r := newTravelingRoom(t, c.node)
			for sender := range senders {
				r.storeRegionalPost(sender)
			}
			backend := r.start(c.sender, shortRejoinWait)
			r.token = r.app.IssueToken(r.T, r.node, "ann")
			for sender := range senders {
				r.expectStatus(http.MethodGet, sender, http.StatusOK)
			}
			r.expectPostsOn(backend)
		})
	}
}

// storeRegionalPost leaves one of the senders in the store, with an unsent post to counterRoom.
func (r *travelingRoom) storeRegionalPost(sender string) {
	id, err := wire.RoomOf(wire.AppID{}, sender) // these names are IDs
	harness.Check(r, err)
	writer, _, err := store.Open(r.Context(), store.Dir(r.dir), id, 1)
	harness.Check(r, err)

	post := wire.BatchedPost{Number: wire.PostNumber{Epoch: 1, Counter: 1}, Time: time.Now().UnixMilli(), Data: []byte("hello")}
	outbox := store.Outbox{LastCounter: 1, Posts: []store.Post{{BatchedPost: post, Target: counterRoom, Region: "syd"}}}
	if senders[sender] == http.MethodDelete {
		harness.Check(r, writer.DeleteLeaving(r.Context(), store.Remains{Outbox: outbox}))
	} else {
		harness.Check(r, writer.Commit(r.Context(), store.State{Content: []byte("{}"), Outbox: outbox}))
	}
}

// expectPostsOn waits until both senders have sent their post.
func (r *travelingRoom) expectPostsOn(b *counterBackend) {
	for sender := range senders {
		harness.WaitFor(r, "the post of the room "+sender, func() bool { return r.unsentPosts(sender) == 0 })
	}

	want := map[string]int{"post from living": 1, "post from deleted": 1}
	if view := r.view(); view.Backend != b.name || !maps.Equal(view.Counts, want) {
		r.Errorf("the target is %+v, want %v on %s", view, want, b.name)
	}
}

// separateSenders loads the senders on one backend, and their target on another.
func (r *travelingRoom) separateSenders(sending, receiving counterProgram) (from, to *counterBackend) {
	from = r.start(sending, shortRejoinWait)
	r.token = r.app.IssueToken(r.T, r.node, "ann")
	r.view()
	for sender := range senders {
		r.expectStatus(http.MethodGet, sender, http.StatusOK)
	}

	to = r.start(receiving, shortRejoinWait)
	_, err := r.node.AdminAPI().MoveRoom(harness.Context(r), r.app.ID, counterRoom, admin.MoveRequest{To: to.name})
	harness.Check(r, err)
	return from, to
}

// postToOldBackend leaves the senders on a new backend, and their target on an old one.
func (r *travelingRoom) postToOldBackend(newProgram, oldProgram counterProgram) (newBackend, oldBackend *counterBackend) {
	newBackend, oldBackend = r.separateSenders(newProgram, oldProgram)
	r.expectStatus(http.MethodPut, "living?"+counterRoom, http.StatusOK)
	harness.WaitFor(r, "the sender's warning", func() bool { return strings.Contains(newBackend.Log(), "too old for posts") })
	r.expectStatus(http.MethodDelete, "deleted?"+counterRoom, http.StatusOK)
	if view := r.view(); view.Backend != oldBackend.name || len(view.Counts) > 0 { // the program counts the body of each POST
		r.Fatalf("the target is %+v, want no count on %s", view, oldBackend.name)
	}
	return newBackend, oldBackend
}

// expectSendersRefused needs the old backend to be the only one.
func (r *travelingRoom) expectSendersRefused(old *counterBackend) {
	for sender := range senders {
		r.expectStatus(http.MethodGet, sender, http.StatusBadGateway)
		complaint := regexp.MustCompile("room-" + sender + "[:;] .*upgrade")
		harness.WaitFor(r, "the old backend to log its refusal", func() bool { return complaint.MatchString(old.Log()) })
		if n := r.unsentPosts(sender); n != 1 {
			r.Fatalf("the room %s has %d unsent posts, want 1", sender, n)
		}
	}
}

func (r *travelingRoom) expectStatus(method, target string, want int) {
	harness.Retry(r, harness.Timeout, func() error {
		header := http.Header{"Authorization": {"Bearer " + r.token}, "Idempotency-Key": {method}}
		status, body := r.node.Do(method, "http://"+r.node.Client+"/room/"+target, header, "")
		if status != want {
			return fmt.Errorf("%s %s: status %d, want %d: %s", method, target, status, want, body)
		}
		return nil
	})
}

func (r *travelingRoom) view() (view counterView) {
	harness.Check(r, json.Unmarshal([]byte(r.request(http.MethodGet, "")), &view))
	return view
}

func (r *travelingRoom) unsentPosts(room string) int {
	stored, err := store.ReadRoom(r.Context(), store.Dir(r.dir), room)
	harness.Check(r, err)
	return stored.UnsentPosts
}
