//go:build e2e

package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// tallyChecker applies I8 to I10 and I12 of README.md to the rooms of tallies, by their IDs.
type tallyChecker map[string]*tallySummary

type tallySummary struct {
	version         string // that the room requires
	requests, alarm int    // the highest numbers
	respondedAt     int64
	alarms, loads   int
	latest          time.Duration // the longest delay of an alarm
}

func (k tallyChecker) record(e event) error {
	s := k[e.Room]
	if s == nil {
		return nil
	}
	switch e.Op {
	case "response":
		s.requests, s.respondedAt = e.N, e.At
		if e.Text != fmt.Sprintf("[[1,%d]]", e.N) {
			return fmt.Errorf("I8: room %s had applied the requests %s after request %d", e.Room, e.Text, e.N)
		}
	case "alarm set":
		s.alarm = max(s.alarm, e.N)
	case "alarm":
		late := e.Time().Sub(alarmTime(e.N))
		s.alarm, s.alarms, s.latest = max(s.alarm, e.N), s.alarms+1, max(s.latest, late)
		if late < 0 { // an alarm that changes the content twice takes the number of the next one
			return fmt.Errorf("I9: an alarm of room %s has run twice, or %v early", e.Room, -late)
		}
	case "loaded":
		s.loads++
		if s.version != "" && e.Text != s.version {
			return fmt.Errorf("I10: room %s requires version %q, but %s has loaded it with version %q", e.Room, s.version, e.Backend, e.Text)
		}
	}
	return nil
}

func (s *tallySummary) checkStored(content roomContent) error {
	if got := content["requests"]; !slices.Equal(got, [][2]int{{1, s.requests}}) {
		return fmt.Errorf("I8: the store has the requests %v, but %d were answered", got, s.requests)
	}
	if got := content["alarms"]; len(got) != 1 || got[0][1] != s.alarm {
		return fmt.Errorf("I9: the store has the alarms %v, but the last to run was %d", got, s.alarm)
	}
	return nil
}

// checkLedger takes the numbers that a ledger has from the room, which posts that of each request.
func (s *tallySummary) checkLedger(posts [][2]int) error {
	if !slices.Equal(posts, [][2]int{{1, s.requests}}) {
		return fmt.Errorf("I12: the ledger has the posts %v, but %d requests were answered", posts, s.requests)
	}
	return nil
}

func TestLedgerCheckRejectsLostRepeatedAndUncommittedPosts(t *testing.T) {
	s := tallySummary{requests: 3}
	for _, posts := range [][][2]int{{{1, 2}}, {{1, 2}, {2, 3}}, {{1, 1}, {3, 3}, {2, 2}}, {{1, 2}, {0, 0}, {3, 3}}} {
		if err := s.checkLedger(posts); err == nil {
			t.Errorf("accepted %v", posts)
		}
	}
	if err := s.checkLedger([][2]int{{1, 3}}); err != nil {
		t.Error(err)
	}
}

func TestTallyChecksRejectADoctoredHistory(t *testing.T) {
	valid := []event{
		{Op: "loaded", Text: "2"},
		{Op: "alarm set", N: 6},
		{Op: "response", N: 1, Text: "[[1,1]]"},
		{Op: "alarm", N: 7, At: alarmTime(7).UnixNano()},
	}
	for _, tc := range []struct {
		want             string
		event            event // follows the valid history
		requests, alarms [][2]int
	}{
		{"<nil>", event{}, [][2]int{{1, 1}}, [][2]int{{6, 7}}},
		{"I8", event{Op: "response", N: 1, Text: "[[1,1],[1,1]]"}, [][2]int{{1, 1}}, [][2]int{{6, 7}}},
		{"I8", event{}, [][2]int{{1, 1}, {1, 1}}, [][2]int{{6, 7}}},
		{"I8", event{Op: "response", N: 2, Text: "[[1,2]]"}, [][2]int{{1, 1}}, [][2]int{{6, 7}}},
		{"I9", event{Op: "alarm", N: 8, At: alarmTime(7).UnixNano()}, [][2]int{{1, 1}}, [][2]int{{6, 8}}},
		{"I9", event{}, [][2]int{{1, 1}}, [][2]int{{6, 6}}},
		{"I10", event{Op: "loaded", Text: "1"}, [][2]int{{1, 1}}, [][2]int{{6, 7}}},
	} {
		k := tallyChecker{"tally1": {version: "2"}}
		var first error
		for _, e := range append(slices.Clone(valid), tc.event) {
			e.Room = "tally1"
			first = cmp.Or(first, k.record(e))
		}
		first = cmp.Or(first, k["tally1"].checkStored(roomContent{"requests": tc.requests, "alarms": tc.alarms}))
		if !strings.HasPrefix(fmt.Sprint(first), tc.want) {
			t.Errorf("%+v: error = %v", tc, first)
		}
	}
}
