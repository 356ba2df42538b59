package metrics

import (
	"fmt"
	"strconv"
	"testing"
	"time"
)

func TestCollectFollowsTheTags(t *testing.T) {
	got := map[string]float64{}
	emit := func(name string, value float64, labels ...string) { got[fmt.Sprint(name, labels)] = value }
	var edge Edge
	edge.FramesDown.Add(2)
	edge.FramesUp.Add(3)
	edge.Sessions.Add(-1)
	edge.MovesFailed.Add("drain", 4)
	edge.ObserveHold(2 * time.Second)
	edge.ObserveHold(time.Second / 2)
	Collect(emit, &edge)
	Collect(emit, &LinkToPeer{Relayed: true}, "peer", "n2")
	Collect(emit, &Members{ByStatus: map[string]int{"live": 5}})
	for series, want := range map[string]float64{
		"edge_frames_total[direction down]": 2, "edge_frames_total[direction up]": 3, "edge_sessions[]": -1,
		"edge_moves_total[cause drain result failed]": 4, "edge_room_hold_seconds_total[]": 2.5, "edge_room_hold_longest_seconds[]": 2,
		"link_connected[peer n2]": 0, "link_relayed[peer n2]": 1, "members[status live]": 5,
	} {
		if value, ok := got[series]; !ok || value != want {
			t.Errorf("%s = %v (emitted: %v), want %v", series, value, ok, want)
		}
	}
}

func TestTallyIsBounded(t *testing.T) {
	var tally Tally
	for i := range MaxLabels + 10 {
		tally.Add(strconv.Itoa(i), 1)
	}
	if got := tally.counts["other"]; got != 10 {
		t.Errorf("other = %d, want 10", got)
	}
}
