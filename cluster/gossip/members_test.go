package gossip

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaveAnnouncementCountsInAnyOrder(t *testing.T) {
	table := memberTable{byName: map[string]Member{}}
	expect := func(want State) {
		t.Helper()
		if got := table.byName["a"].State; got != want {
			t.Errorf("state is %q, want %q", got, want)
		}
	}
	table.markLeaving("a")
	expect("")

	table.markLive(Member{Name: "a"})
	table.markLeaving("a")
	table.markLive(Member{Name: "a"}) // a delayed update must not cancel the leave announcement
	table.markGone("a")
	expect(Left)

	table.markLive(Member{Name: "a"}) // the node restarts
	table.markGone("a")
	expect(Dead)
	table.markLeaving("a")
	expect(Left)
}

func TestGoneMembersArePruned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := memberTable{byName: map[string]Member{}}
		table.markLive(Member{Name: "live"})
		var newest string
		for i := range 2 * maxGone {
			newest = fmt.Sprint("n", i)
			table.markLive(Member{Name: newest})
			table.markGone(newest)
			time.Sleep(time.Millisecond)
		}
		table.prune()
		if _, kept := table.byName[newest]; !kept || len(table.byName) != maxGone+1 {
			t.Errorf("%d members remain, newest kept: %v", len(table.byName), kept)
		}
		time.Sleep(goneRetention)
		table.prune()
		if len(table.byName) != 1 || table.byName["live"].State != Live {
			t.Errorf("members after the retention time: %+v", table.byName)
		}
	})
}
