package main

import (
	"context"
	"encoding/json"
	"io"
	"syscall"
	"testing"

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
	for _, a := range []*testNode{first, second} {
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
			t.Fatalf("listed %+v, %+v, %+v", rooms, where, backends)
		}
		for source, n := range map[string]int{
			"rooms": rooms.Rooms[0].Sessions, "where": where.Where[0].Sessions, "the backend of where": where.Where[0].Owner.Sessions, "backends": backends.Backends[0].Sessions,
		} {
			if n != 2 {
				t.Errorf("%s, asked at %s: %d sessions, want 2", source, a.ports.Admin[0], n)
			}
		}
	}
}
