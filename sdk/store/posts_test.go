package store

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func postTo(target string, epoch wire.Epoch, counter uint64, data string) Post {
	number := wire.PostNumber{Epoch: epoch, Counter: counter}
	return Post{BatchedPost: wire.BatchedPost{Number: number, Time: 1800000000000, Data: []byte(data)}, Target: target}
}

func inRegion(region string, p Post) Post {
	p.Region = region
	return p
}

var (
	someOutbox  = Outbox{LastCounter: 9, Name: "match:1", Posts: []Post{postTo("top", 6, 8, "hi"), postTo("profile:ann", 7, 9, "")}}
	someSenders = Senders{Horizon: 1700000000000, List: []Sender{
		{Room: 5, Last: wire.PostNumber{Epoch: 3, Counter: 4}, Arrival: 1800000000001, Outcome: wire.PostRefused},
	}}
	// goldenRecords are in testdata/records.json, which the JavaScript SDK's tests read too.
	goldenRecords = map[string]record{
		"state":     {kind: kindState, epoch: 7, previous: 3, state: State{Content: []byte("hi"), Kind: "match", Outbox: someOutbox, Senders: someSenders}},
		"tombstone": {kind: kindSeal, epoch: 7, state: State{Content: []byte(tombstoneContent), Outbox: someOutbox, Senders: someSenders}},
		"regions": {kind: kindState, epoch: 7, previous: 3, state: State{
			Content: []byte("hi"), Failed: []Message{{User: "ann", Seq: 2}}, Connected: []Player{{1}},
			Outbox: Outbox{LastCounter: 10, Posts: []Post{postTo("top", 7, 9, ""), inRegion("são paulo", postTo("match:1", 7, 10, "hi"))}},
		}},
		"dead letter": {kind: kindState, epoch: 7, previous: 3, state: State{Content: []byte("hi"), Outbox: Outbox{
			LastCounter: 9, Name: "bag:ann", DeadLetters: []wire.DeadLetter{
				{Number: 8, Time: 1800000000000, Target: "bag:bob", Region: "syd", Reason: "refused", Detail: "full", Data: []byte("sword")},
			},
		}}},
		"all sent": {kind: kindState, epoch: 7, previous: 3, state: State{Content: []byte("hi"), Outbox: Outbox{LastCounter: 9}}},
	}
)

func TestKindsAndPostsHaveGoldenBytes(t *testing.T) {
	text, err := os.ReadFile("testdata/records.json")
	testenv.Check(t, err)
	var golden map[string]string
	testenv.Check(t, json.Unmarshal(text, &golden))
	for name, r := range goldenRecords {
		want := testenv.Unhex(golden[name])
		if got := r.encode(); !bytes.Equal(got, want) {
			t.Errorf("%s: got %x", name, got)
		}
		if got, err := decodeRecord(want); err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%s: got %+v and %v", name, got, err)
		}
	}
}

// An SDK of version 0.6.0 keeps the entries for regions as failed messages, also after it has sent their posts.
func TestRegionsOfSentPostsAreDropped(t *testing.T) {
	spoofed := Message{Client: postRegionClient, User: "9 iad", Seq: 1} // a client chooses its own ID
	failed := []Message{{Client: postRegionClient, User: "8 fra"}, {Client: postRegionClient, User: "9 syd"}, spoofed}
	post := postTo("top", 7, 9, "")
	got, err := decodeRecord(record{kind: kindState, state: State{Failed: failed, Outbox: Outbox{LastCounter: 9, Posts: []Post{post}}}}.encode())
	if err != nil || !reflect.DeepEqual(got.state.Failed, []Message{spoofed}) || !reflect.DeepEqual(got.state.Outbox.Posts, []Post{inRegion("syd", post)}) {
		t.Errorf("got %+v and %v", got.state, err)
	}
}

func TestInvalidKindOrPostIsNotCommittedOrRead(t *testing.T) {
	w, _ := open(t, new(membucket.Bucket), 1)
	for name, state := range map[string]State{
		"a colon in the kind":    {Kind: "a:b"},
		"a post without target":  {Outbox: Outbox{LastCounter: 1, Posts: []Post{postTo("", 1, 1, "")}}},
		"a post from the future": {Outbox: Outbox{LastCounter: 1, Posts: []Post{postTo("a", 1, 2, "")}}},
		"posts out of order":     {Outbox: Outbox{LastCounter: 2, Posts: []Post{postTo("a", 2, 1, ""), postTo("a", 1, 2, "")}}},
		"an unknown outcome":     {Senders: Senders{List: []Sender{{Outcome: wire.PostTooOld}}}},
		"a negative horizon":     {Senders: Senders{Horizon: -1}},
	} {
		if err := w.Commit(t.Context(), state); err == nil {
			t.Errorf("committed %s", name)
		}
		if _, err := decodeRecord(record{kind: kindState, state: state}.encode()); err == nil {
			t.Errorf("read %s", name)
		}
	}
}

func TestRegionOfAPostOutlivesADeletion(t *testing.T) {
	bucket := new(membucket.Bucket)
	outbox := Outbox{LastCounter: 1, Posts: []Post{inRegion("syd", postTo("top", 1, 1, "hi"))}}
	w, _ := open(t, bucket, 1)
	testenv.Check(t, w.DeleteLeaving(t.Context(), Remains{Outbox: outbox}))
	for _, epoch := range []wire.Epoch{2, 3} {
		if _, state := open(t, bucket, epoch); !reflect.DeepEqual(state, State{Outbox: outbox}) {
			t.Errorf("epoch %d: got %+v", epoch, state)
		}
	}
}

func TestPostsOutliveADeletionUntilTheNextCommit(t *testing.T) {
	bucket := new(membucket.Bucket)
	w, _ := open(t, bucket, 1)
	testenv.Check(t, w.Commit(t.Context(), State{Content: []byte("a"), Kind: "match", Outbox: someOutbox}))
	room, err := ReadRoom(t.Context(), bucket, testRoom.String())
	if err != nil || room.Kind != "match" || room.UnsentPosts != 2 {
		t.Errorf("before the deletion: got %+v and %v", room, err)
	}
	testenv.Check(t, w.DeleteLeaving(t.Context(), Remains{Outbox: someOutbox, Senders: someSenders}))
	room, err = ReadRoom(t.Context(), bucket, testRoom.String())
	if err != nil || !room.Deleted || room.Kind != "" || room.UnsentPosts != 2 {
		t.Errorf("after the deletion: got %+v and %v", room, err)
	}
	for _, epoch := range []wire.Epoch{1, 2, 3} { // the deleting backend opens the room again, to remove the posts that it has sent
		var state State
		w, state, err = Open(t.Context(), bucket, testRoom, epoch)
		if want := (State{Outbox: someOutbox, Senders: someSenders}); err != nil || !reflect.DeepEqual(state, want) {
			t.Fatalf("epoch %d: got %+v and %v", epoch, state, err)
		}
	}
	testenv.Check(t, w.Commit(t.Context(), State{Content: []byte("b")}))
	_, state, err := Open(t.Context(), bucket, testRoom, 4)
	if err != nil || len(state.Outbox.Posts) > 0 || len(state.Senders.List) > 0 {
		t.Errorf("after a commit: got %+v and %v", state, err)
	}
}
