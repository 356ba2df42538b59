package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestRoomsWhyDescribesAnAlarm(t *testing.T) {
	now := time.Date(2026, 12, 25, 14, 0, 0, 0, time.Local)
	for want, alarm := range map[string]admin.RoomAlarm{
		"Its next alarm is at 2026-12-25 14:00:30 (in 30s).":   {Time: now.Add(30 * time.Second), Reminder: true},
		"Its alarm was due at 2026-12-25 13:59:00 (1m0s ago).": {Time: now.Add(-time.Minute), Reminder: true},
		"only its store knows":                                 {Reminder: true},
		"The cluster has no reminder":                          {Time: now},
	} {
		if got := describeAlarm(alarm, now); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Proves rule operators.2.
func TestRoomsWhyPrintsSentencesAndTables(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 12, 25, 14, minute, 0, 0, time.Local) }
	e := admin.RoomExplanation{Room: admin.Room{Status: "firm"}, Unresponsive: []string{"n4"}}
	e.Incomplete = &admin.Incomplete{Before: at(0), Reason: admin.IncompleteRestart}
	e.Waiting = &admin.RoomWait{Reason: "slow-store", Text: "the store is slow to save the room", NodeID: "n2"}
	e.Assignments = []admin.Assignment{
		{BackendName: "a\x1b[2J", End: at(1), Cause: admin.CauseReleased},
		{BackendName: "b", NodeID: "n1", Start: at(1), End: at(5), Cause: admin.CauseSilent, PauseMillis: 1020.4},
		{BackendName: "c", NodeID: "n2", Start: at(5)},
	}
	e.Sessions = []admin.SessionPath{
		{
			Session: admin.Session{SessionID: "1", User: "u1", Name: "ann", NodeID: "n1", Transport: "quic", RTTMillis: 10},
			Relay:   "n3", OwnerNode: "n2", BackendName: "c", LinkRTTMillis: 80, TunnelRTTMillis: 1, TotalRTTMillis: 91,
		},
		{Session: admin.Session{SessionID: "2", User: "u2", NodeID: "n2", Transport: "tcp"}, OwnerNode: "n2", BackendName: "c", TunnelRTTMillis: 1},
	}
	const want = `Room lobby has been on backend c since Dec 25 14:05:00 (2m0s). Its owner node is n2.
It is waiting (slow-store, seen by node n2): the store is slow to save the room.
The history before Dec 25 14:00:00 may be incomplete, because the nodes restarted or loaded a snapshot.
Node n4 is silent, so its sessions and their pauses are missing. See 'trunkline members'.

FORMER BACKEND  NODE  FROM             UNTIL            PAUSE       CAUSE
"a\x1b[2J"      -     -                Dec 25 14:01:00  -           the backend released the room
b               n1    Dec 25 14:01:00  Dec 25 14:05:00  over 1.02s  the backend stopped responding

SESSION  USER  TRANSPORT  PATH                      ROUND TRIP
1        ann   quic       n1 > n3 (relay) > n2 > c  91.00ms (client 10.00, link 80.00, tunnel 1.00)
2        u2    tcp        n2 > c                    ? (client ?, tunnel 1.00)
`
	term := newTestCLI("")
	if err := new(outputFlags).print(&term.cli, e, func(t io.Writer) { writeExplanation(t, "lobby", e, at(7)) }); err != nil || term.out.String() != want {
		t.Errorf("error %v, output:\n%s", err, term.out.String())
	}
}

func TestRoomsWhyDoesNotImplyThatAnUnloadedRoomHasNoDeadLetters(t *testing.T) {
	for _, tc := range []struct {
		status   string
		retries  *admin.RoomRetries
		wantHint bool
	}{
		{"resting", nil, true},
		{"removed", nil, true},
		{"free", nil, true},
		{"resting", &admin.RoomRetries{}, false}, // the room has responded
		{"firm", nil, false},
	} {
		var out strings.Builder
		e := admin.RoomExplanation{Room: admin.Room{Status: tc.status}, Retries: tc.retries}
		e.Assignments = []admin.Assignment{{BackendName: "a", Cause: admin.CauseReleased}}
		writeExplanation(&out, "-bag", e, time.Now())
		if strings.Contains(out.String(), "trunkline rooms dead-letters -- -bag\n") != tc.wantHint {
			t.Errorf("%+v: got\n%s", tc, &out)
		}
	}
}
