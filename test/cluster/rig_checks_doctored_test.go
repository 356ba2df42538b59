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

// Overlapping random faults excuse none of these violations.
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
		{"has failed", 15, event{Op: "failed", User: "ann"}, complete},
		{"I5", 16, event{Op: "answer", User: "ann", N: 4, Epoch: 9, At: int64(time.Second)}, complete},
		{"I6", 15, event{Op: "ready", Node: "n1", Epoch: 40}, complete},
	} {
		history := slices.Clone(validHistory)
		if tc.event.Op != "" {
			history[tc.index] = tc.event
		}
		for _, overlap := range []bool{false, true} {
			k := checkDoctored(history, tc.stored, overlap)
			if got := strings.Join(k.problems, "\n"); !strings.Contains(got, tc.want) || tc.want == "" && got != "" || k.findings != nil {
				t.Errorf("event %d = %+v, stored %v, overlap %t: problems = %q, findings = %q, want the problem %q",
					tc.index, tc.event, tc.stored, overlap, got, k.findings, tc.want)
			}
		}
	}
}

func checkDoctored(history []event, stored [][2]int, overlap bool) *checker {
	k := newChecker()
	k.lossless = true
	if overlap {
		k.record(event{Op: "overlap"})
	}
	for i, e := range history {
		e.At += int64(i+1) * int64(time.Millisecond)
		e.Began, e.Room = e.At, "lobby"
		k.record(e)
	}
	k.checkCommits()
	k.checkStored("lobby", roomContent{"ann": stored})
	k.checkTimes(map[string]time.Duration{groupNames[inRoom]: 7 * time.Millisecond})
	return k
}

func TestUnnecessaryDisconnectFailsUnlessRandomFaultsOverlap(t *testing.T) {
	fault, overlap := event{Op: "fault", Text: "fail store (n2, b1)"}, event{Op: "overlap"}
	for name, tc := range map[string]struct {
		before             []event
		problems, findings int
	}{
		"in a directed scenario":       {nil, 1, 0},
		"under one random fault":       {[]event{fault}, 1, 0},
		"under overlapping faults":     {[]event{fault, overlap, fault}, 0, 1},
		"after their repair":           {[]event{fault, overlap, fault, {Op: "recovered"}}, 0, 1},
		"in the next run":              {[]event{fault, overlap, fault, {Op: "recovered"}, {Op: "run"}}, 1, 0},
		"from a node that had a fault": {[]event{fault, overlap, {Op: "victim", Node: "n1", N: int(atVictim)}}, 0, 0},
	} {
		for _, reason := range []string{"EOF", `code 1001: "move"`, `code 1011: "the backend cannot use its store; try again"`} {
			k := newChecker()
			k.record(event{Op: "connected", User: "ann", Node: "n1"})
			for _, e := range tc.before {
				k.record(e)
			}

			k.record(event{Op: "disconnected", User: "ann", Text: reason})
			if len(k.problems) != tc.problems || len(k.findings) != tc.findings {
				t.Errorf("%s, %s: problems = %q, findings = %q, want %d and %d", name, reason, k.problems, k.findings, tc.problems, tc.findings)
			}
		}
	}
}

func TestFindingIsReportedOnceWithTheHistoryOfItsRun(t *testing.T) {
	k := newChecker()
	for i, e := range []event{
		{Op: "fault", Text: "a fault of the previous run"},
		{Op: "run"},
		{Op: "connected", User: "ann", Node: "n1"},
		{Op: "fault", Text: "fail store (n2, b1)"},
		{Op: "overlap"},
		{Op: "crashed", Backend: "b2", Room: "load1"},
		{Op: "disconnected", User: "ann", Room: "lobby", Text: "try again"},
		{Op: "repair", Text: "fail store (n2, b1)"},
	} {
		e.At = time.Date(2000, 1, 1, 0, 0, i, 0, time.Local).UnixNano()
		k.record(e)
	}

	want := `I13 at 00:00:06.000: ann in room lobby was disconnected from n1, which had no fault: try again
The history of this run:
00:00:03.000 fault fail store (n2, b1)
00:00:05.000 crashed b2 load1
00:00:07.000 repair fail store (n2, b1)`
	if got := k.takeFindings(""); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	if got := k.takeFindings(""); got != "" {
		t.Errorf("reported again: %s", got)
	}
}

func TestKnownFindingHidesNoOther(t *testing.T) {
	k := newChecker()
	k.findings = []string{"no store", "a reset", "no store"}
	if got, want := k.takeFindings("no store"), "a reset\nThe history of this run:"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLostMessageFailsNextToAFinding(t *testing.T) {
	history := slices.Clone(validHistory)
	history[15] = event{Op: "disconnected", User: "ann"}
	k := checkDoctored(history, [][2]int{{1, 3}}, true)
	if len(k.findings) != 1 || len(k.problems) != 1 || !strings.HasPrefix(k.problems[0], "I3 ") {
		t.Errorf("problems = %q, findings = %q, want one of I3 and one of I13", k.problems, k.findings)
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
		k.record(event{Op: "overlap"}) // which excuses neither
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
