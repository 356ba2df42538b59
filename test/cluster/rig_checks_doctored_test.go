//go:build e2e

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// validHistory has a failover from b1 to b2. Each event is one millisecond after the previous one.
var validHistory = []event{
	0:  {Op: "attached", Backend: "b1", Node: "n1"},
	1:  {Op: "connected", User: "ann", Node: "n2"},
	2:  {Op: "sent", User: "ann", N: 1},
	3:  {Op: "answer", User: "ann", N: 1, Epoch: 5, Backend: "b1"},
	4:  {Op: "commit", Key: "pid1", N: 2, Epoch: 5},
	5:  {Op: "ready", Node: "n1", Epoch: 40},
	6:  {Op: "victim", Node: "n1", N: int(atSilentNode)},
	7:  {Op: "sent", User: "ann", N: 2},
	8:  {Op: "sent", User: "ann", N: 3},
	9:  {Op: "sent", User: "ann", N: 4},
	10: {Op: "expired", Node: "n1", Epoch: 40},
	11: {Op: "loaded", Key: "pid2", Epoch: 9},
	12: {Op: "gap", User: "ann"},
	13: {Op: "answer", User: "ann", N: 3, Epoch: 9, Backend: "b2"},
	14: {Op: "commit", Key: "pid2", N: 4, Epoch: 9},
	15: {Op: "nothing"},
	16: {Op: "answer", User: "ann", N: 4, Epoch: 9, Backend: "b2"},
	17: {Op: "recovered"},
	18: {Op: "acknowledged", User: "ann", N: 4},
}

func TestEachCheckRejectsADoctoredHistory(t *testing.T) {
	complete := [][2]int{{1, 4}}
	for _, tc := range []struct {
		want   string // a part of the first problem
		index  int
		event  event // replaces the event at index, if set
		stored [][2]int
	}{
		{"", 0, event{}, complete},
		{"I1", 16, event{Op: "answer", User: "ann", N: 4, Epoch: 5}, complete},
		{"I2", 15, event{Op: "commit", Key: "pid1", N: 3, Epoch: 5}, complete}, // after the successor has loaded the room
		{"I2", 4, event{Op: "commit", Key: "pid1", N: 5, Epoch: 5}, complete},  // behind the successor's commit
		{"two processes", 15, event{Op: "loaded", Key: "pid1", Epoch: 9}, complete},
		{"were acknowledged", 0, event{}, [][2]int{{1, 3}}},
		{"were acknowledged", 0, event{}, [][2]int{{1, 1}, {3, 4}}},
		{"were acknowledged", 18, event{Op: "nothing"}, complete},
		{"applied message 2 of ann after message 2", 0, event{}, [][2]int{{1, 2}, {2, 4}}},
		{"applied message 2 of ann after message 3", 0, event{}, [][2]int{{1, 1}, {3, 3}, {2, 2}, {4, 4}}},
		{"without a gap", 12, event{Op: "nothing"}, complete},
		{"of the same epoch", 15, event{Op: "answer", User: "ann", N: 3, Epoch: 9}, complete},
		{"before it sent", 15, event{Op: "answer", User: "ann", N: 5, Epoch: 9}, complete},
		{"although its room stayed", 15, event{Op: "gap", User: "ann"}, complete},
		{"has lost 1", 12, event{Op: "gap", User: "ann", Lost: 1}, complete},
		{"which had no fault", 15, event{Op: "disconnected", User: "ann"}, complete},
		{"which had no fault", 15, event{Op: "disconnected", User: "ann", Text: `1011: "the backend cannot use its store"`}, complete},
		{"has failed", 15, event{Op: "failed", User: "ann"}, complete},
		{"I5", 16, event{Op: "answer", User: "ann", N: 4, Epoch: 9, At: int64(time.Second)}, complete},
		{"I6", 15, event{Op: "ready", Node: "n1", Epoch: 40}, complete},
	} {
		history, k := slices.Clone(validHistory), newChecker()
		if k.lossless = true; tc.event.Op != "" {
			history[tc.index] = tc.event
		}
		for i, e := range history {
			e.At += int64(i+1) * int64(time.Millisecond)
			e.Began, e.Room = e.At, "lobby"
			k.record(e)
		}
		k.checkCommits()
		k.checkStored("lobby", roomContent{"ann": tc.stored})
		k.checkTimes(map[string]time.Duration{groupNames[inRoom]: 7 * time.Millisecond})
		if got := strings.Join(k.problems, "\n"); !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("event %d = %+v, stored %v: problems = %q, want %q", tc.index, tc.event, tc.stored, got, tc.want)
		}
	}
}

func TestClientMayBeSentAwayOnlyIfNoBackendCanLoadItsRoom(t *testing.T) {
	lostStore := event{Op: "lost store", Backend: "b1"}
	killed := event{Op: "killed", Backend: "b2"}
	cutOff := event{Op: "victim", Node: "n3", N: int(atSilentNode)}
	for name, tc := range map[string]struct {
		faults   []event
		accepted bool
	}{
		"each backend has a fault":  {[]event{lostStore, killed, cutOff}, true},
		"one backend has crashed":   {[]event{lostStore, {Op: "crashed", Backend: "b2"}, cutOff}, true},
		"one backend is healthy":    {[]event{lostStore, killed}, false},
		"no store has failed":       {[]event{{Op: "killed", Backend: "b1"}, killed, cutOff}, false},
		"the cluster has recovered": {[]event{lostStore, killed, cutOff, {Op: "recovered"}}, false},
	} {
		k := newChecker()
		k.record(event{Op: "attached", Backend: "b3", Node: "n3"})
		k.record(event{Op: "connected", User: "ann", Node: "n1"})
		for _, fault := range tc.faults {
			k.record(fault)
		}

		k.record(event{Op: "disconnected", User: "ann", Text: `1011: "the backend cannot use its store; try again"`})
		if (len(k.problems) == 0) != tc.accepted {
			t.Errorf("%s: problems = %q, want accepted = %v", name, k.problems, tc.accepted)
		}
	}
}

func TestLeakedResourcesAreRejected(t *testing.T) {
	before := resources{goroutines: 260, files: 96, serving: 3}
	for after, want := range map[resources]bool{{300, 110, 3}: true, {300, 110, 4}: false, {500, 110, 3}: false, {300, 200, 3}: false} {
		if err := after.checkReleased(before, 3); (err == nil) != want {
			t.Errorf("%+v: error = %v, want success = %v", after, err, want)
		}
	}
}

func TestRoomContentShowsMissingAndRepeatedMessages(t *testing.T) {
	content := roomContent{}
	for _, n := range []int{1, 2, 2, 3, 5} {
		content.apply("ann", n)
	}
	if want := [][2]int{{1, 2}, {2, 3}, {5, 5}}; !slices.Equal(content["ann"], want) {
		t.Errorf("content = %v, want %v", content["ann"], want)
	}
}

func TestMessageThatOneLoadSkipsOrRepeatsIsRejected(t *testing.T) {
	for _, tc := range []struct {
		want          string
		first, second []int // the messages that two loads of the room have handled
	}{
		{"", []int{1, 2}, []int{2, 3}},
		{"handled twice", []int{1, 2, 2}, []int{3}},
		{"was lost while its backend had the room", []int{1, 3}, nil},
	} {
		k := newChecker()
		for load, numbers := range [][]int{tc.first, tc.second} {
			for _, n := range numbers {
				k.record(event{Op: "handled", User: "ann", N: n, Backend: fmt.Sprint("b1/", load)})
			}
		}
		k.record(event{Op: "acknowledged", User: "ann", N: 3})
		k.checkHandled()
		if got := strings.Join(k.problems, "\n"); !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%v, then %v: problems = %q, want %q", tc.first, tc.second, got, tc.want)
		}
	}
}

func TestSplitVoteLiftsTheLimitsOfItsOwnRunOnly(t *testing.T) {
	k := newChecker()
	for n, op := range []string{"split vote", "nothing"} {
		k.record(event{Op: op})
		k.record(event{Op: "sent", User: "ann", N: n + 1})
		k.record(event{Op: "answer", User: "ann", N: n + 1, At: int64(10 - n)})
		k.record(event{Op: "recovered"})
	}
	if got := k.timings[groupNames[bystander]]; !slices.Equal(got, []time.Duration{9}) {
		t.Errorf("timings = %v, want only that of the second run", got)
	}
}
