package main

import (
	"context"
	"encoding/json"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// Two clients of one room connect to different nodes, and both nodes must report two sessions.
func TestSessionsAreCountedOverAllNodes(t *testing.T) {
	t.Parallel()
	key := writeKeyFile(t)
	first := startNode(t, "dev", "--node-id", "n1", "--key-file", key)
	second := startNode(t, "dev", "--node-id", "n2", "--key-file", key, "--join", first.ports.Node[0])
	startEcho(t, first)
	for _, a := range []*testNode{first, second} {
		typing, typed := io.Pipe()
		term, ended := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL()), make(chan struct{})
		term.stdin = typing
		go func() {
			defer close(ended)
			run(context.Background(), []string{"connect", "abc"}, &term.cli)
		}()
		t.Cleanup(func() {
			term.signal <- syscall.SIGINT
			_ = typed.Close()
			<-ended
		})
		term.err.await(t, "connected to abc")
	}
	// A node omits the sessions of a peer that responds late, so poll until the counts are complete.
	want, deadline := sessionCounts{2, 2, 2, 2}, time.Now().Add(time.Minute)
	for _, a := range []*testNode{first, second} {
		for got := a.countSessions(t); got != want; got = a.countSessions(t) {
			if time.Now().After(deadline) {
				t.Fatalf("sessions at %s: %+v, want %+v", a.ports.Admin[0], got, want)
			}
		}
	}
}

// sessionCounts holds the number of sessions that each command reports.
type sessionCounts struct{ rooms, where, whereOwner, backends int }

// countSessions returns the session counts from the rooms, where and backends commands. All counts are zero unless the node
// lists exactly one room and one backend.
func (a *testNode) countSessions(t *testing.T) sessionCounts {
	t.Helper()
	var rooms admin.RoomList
	var where admin.RoomLocationList
	var backends admin.BackendList
	for command, into := range map[string]any{"rooms": &rooms, "where": &where, "backends": &backends} {
		args := []string{command, "--json"}
		if command == "where" {
			args = append(args, "abc")
		}
		if err := json.Unmarshal([]byte(a.mustRun(t, "", args...)), into); err != nil {
			t.Fatal(err)
		}
	}
	if len(rooms.Rooms) != 1 || len(where.Where) != 1 || where.Where[0].Owner == nil || len(backends.Backends) != 1 {
		return sessionCounts{}
	}
	return sessionCounts{rooms.Rooms[0].Sessions, where.Where[0].Sessions, where.Where[0].Owner.Sessions, backends.Backends[0].Sessions}
}
