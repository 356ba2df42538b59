package usage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestRecreatedAppKeepsItsBudgetAndShowsNoFalseZero(t *testing.T) {
	c, nodes := newCluster(t, "eu")
	n := nodes[0]
	c.advance(time.Minute, day)
	c.check(n.DeleteApp(game))
	c.advance(time.Minute, day)
	for i := range 1000 {
		n.event(game, admin.EventJoined, fmt.Sprintf("%01000d", i))
	}
	if list := n.events(game, admin.EventQuery{}); len(list.Missing) != 1 || len(list.Events) == 0 {
		t.Errorf("the log has %d events, and reports %+v", len(list.Events), list.Missing)
	}
	got, _ := n.usage(game, admin.UsageQuery{From: monday, Step: admin.StepHour})
	checkValues(t, got["joins sum"], unknown)
}

func TestRoomsOfOneUserPushOutNoOtherUser(t *testing.T) {
	c, nodes := newCluster(t, "eu")
	n := nodes[0]
	for i := range 100 {
		n.event(game, admin.EventJoined, userName(i))
	}
	for i := range 15_000 {
		n.Record(game, &admin.Event{Time: c.now, Kind: admin.EventRoomAssigned, Room: fmt.Sprint(i)})
	}
	list := n.events(game, admin.EventQuery{Kinds: []string{admin.EventJoined}})
	if len(list.Events) != 100 || len(list.Missing) != 1 || list.Missing[0].KeptOneOf != 1 || list.Missing[0].RoomsKeptOneOf == 1 {
		t.Errorf("the log has %d of 100 users, and reports %+v", len(list.Events), list.Missing)
	}
}

func TestNewNodeKnowsWhichMinutesWereTrimmed(t *testing.T) {
	c, nodes := newCluster(t, "eu")
	for range 80 {
		for i := range 100 {
			nodes[0].RecordTraffic(game, Traffic{Backend: fmt.Sprint(i, strings.Repeat("b", 1000)), BytesIn: 1})
		}
		c.advance(time.Minute, day)
	}
	c.replicate()
	late := c.start("us", "")
	c.replicate()
	got, _ := late.usage(game, admin.UsageQuery{Metrics: []string{"bytes_in"}, From: monday, To: monday.Add(time.Minute)})
	checkValues(t, got["bytes_in sum"], unknown)
}

func TestEventsAreTrimmedBeforeDailyUsers(t *testing.T) {
	c, nodes := newCluster(t, "eu")
	n, users := nodes[0], newSample()
	for range sampleSize {
		users.add(rand.Uint32())
	}
	for d := range 280 {
		c.check(n.store.write([]record{{App: game, Kind: kindUsers, At: nanosOf(monday.AddDate(0, 0, d-280)), Data: users.encode(n.source)}}))
	}
	for range 10 {
		for i := range 400 {
			n.event(game, admin.EventHeld, fmt.Sprintf("%01000d", i))
		}
		c.replicate()
		c.advance(day, day)
	}
	c.check(n.store.view(func(x tx) error {
		if x.trimmedUntil(game, kindUsers) > 0 || x.trimmedUntil(game, kindEvents) == 0 {
			t.Error("the node did not trim the events alone")
		}
		return nil
	}))
}

func TestRecordingFollowsAClockThatIsSetBack(t *testing.T) {
	c := &cluster{t: t, now: monday.Add(3 * time.Hour), maxBytes: MinBytes}
	n := c.start("eu", "")
	n.event(game, admin.EventJoined, "bob")
	c.replicate()
	c.now = monday
	for range 70 {
		n.event(game, admin.EventJoined, "ann")
		c.advance(time.Minute, day)
	}
	got, _ := n.usage(game, admin.UsageQuery{From: monday, Step: admin.StepHour})
	checkValues(t, got["joins sum"], 60, 10)
	if list := n.events(game, admin.EventQuery{From: monday, To: c.now}); len(list.Events) != 70 {
		t.Errorf("found %d of 70 events", len(list.Events))
	}
}

func TestFailedWriteIsRetried(t *testing.T) {
	c, nodes := newCluster(t, "eu")
	n := nodes[0]
	n.event(game, admin.EventJoined, "ann")
	c.advance(time.Minute, day)
	n.store.damaged.Store(true) // fails like a full disk
	if n.flush(flushTotals) == nil {
		t.Fatal("the write succeeded")
	}
	n.store.damaged.Store(false)
	got, _ := n.usage(game, admin.UsageQuery{From: monday})
	checkValues(t, got["joins sum"], 1)
	if list := n.events(game, admin.EventQuery{}); !slices.ContainsFunc(list.Events, func(e admin.Event) bool { return e.User == "ann" }) {
		t.Errorf("the events are %+v", list.Events)
	}
}

// BenchmarkDeleteUser measures how long a deletion blocks the file, with a year of samples from three nodes.
func BenchmarkDeleteUser(b *testing.B) {
	c := &cluster{t: b, now: monday, maxBytes: 512 << 20}
	n, users := c.start("eu", ""), newSample()
	for range 4 * sampleSize {
		users.add(rand.Uint32())
	}
	for d := range 3 * 365 {
		c.check(n.store.write([]record{{App: game, Kind: kindUsers, At: nanosOf(monday.AddDate(0, 0, -d)), Data: users.encode(n.source)}}))
	}
	for b.Loop() {
		c.check(n.DeleteUser(game, rand.N(time.Hour).String()))
	}
}
