package main

import (
	"context"
	"encoding/json"
	"io"
	"math"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/wire"
)

// Two clients of one room, each connected to another node, count as two at every node.
func TestSessionsAreCountedOverAllNodes(t *testing.T) {
	text, err := trust.Generate("shop")
	if err != nil {
		t.Fatal(err)
	}
	key := write(t, "cluster.key", string(text), 0o600)
	first := act(t, "dev", "--node-id", "n1", "--key-file", key)
	second := act(t, "dev", "--node-id", "n2", "--key-file", key, "--join", first.ports.Node[0])
	echo(t, first)
	for _, a := range []*actor{first, second} {
		typing, typed := io.Pipe()
		th, ended := newTheatre("", "TRUNKLINE_ADMIN", a.admin()), make(chan struct{})
		th.stdin = typing
		go func() {
			defer close(ended)
			run(context.Background(), []string{"connect", "abc"}, &th.world)
		}()
		t.Cleanup(func() {
			th.signal <- syscall.SIGINT
			_ = typed.Close()
			<-ended
		})
		th.err.await(t, "connected to abc")
	}
	for _, a := range []*actor{first, second} {
		var rooms admin.RoomList
		var where admin.WhereList
		var backends admin.BackendList
		for verb, into := range map[string]any{"rooms": &rooms, "where": &where, "backends": &backends} {
			args := []string{verb, "--json"}
			if verb == "where" {
				args = append(args, "abc")
			}
			if err := json.Unmarshal([]byte(a.verb(t, "", args...)), into); err != nil {
				t.Fatal(err)
			}
		}
		if len(rooms.Rooms) != 1 || len(where.Where) != 1 || where.Where[0].Owner == nil || len(backends.Backends) != 1 {
			t.Fatalf("listed %+v, %+v, %+v", rooms, where, backends)
		}
		for what, n := range map[string]int{
			"rooms": rooms.Rooms[0].Sessions, "where": where.Where[0].Sessions, "the backend of where": where.Where[0].Owner.Sessions, "backends": backends.Backends[0].Sessions,
		} {
			if n != 2 {
				t.Errorf("%s, asked at %s: %d sessions, want 2", what, a.ports.Admin[0], n)
			}
		}
	}
}

// The largest questions and answers fit in a call between nodes, or the sessions of the other nodes would be missing.
func TestQuestionsForSessionsFitInACall(t *testing.T) {
	app := strings.Repeat("f", 64)
	q, a := sessionsQuestion{Rooms: map[string][]string{}}, sessionCounts{Rooms: map[string][]int{}}
	for range countAtOnce {
		q.Backends, a.Backends = append(q.Backends, math.MaxUint64), append(a.Backends, 1_000_000)
	}
	backends := [2]any{q, a}
	q.Backends, a.Backends = nil, nil
	for range admin.MaxPage {
		q.Rooms[app], a.Rooms[app] = append(q.Rooms[app], wire.RoomID(math.MaxUint64).String()), append(a.Rooms[app], 1_000_000)
	}
	for _, call := range [][2]any{backends, {q, a}} {
		for _, body := range call {
			if text, err := json.Marshal(body); err != nil || len(text) > rpc.MaxBody {
				t.Errorf("%T of %d bytes, %v", body, len(text), err)
			}
		}
	}
}
