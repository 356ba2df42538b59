//go:build e2e

package node

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// handledNumbers is a room's state: the numbers that the room has received from each user.
type handledNumbers = map[string][]int

// movesFixture is a cluster of two nodes with one backend each. The backends share state only through Save and Load.
type movesFixture struct {
	nodes    harness.Cluster
	app      harness.App
	backends []string // IDs
	saved    sync.Map // handledNumbers by room ID
	diskFull atomic.Bool
	handled  eventlog.Log[handledMessage]
}

type handledMessage struct {
	user           string
	number, ofUser int // the message's number, and how many messages of the user the room's state holds
	room           *sdk.Room
	at             time.Time
}

func (f *movesFixture) handlers() sdk.Handlers {
	return sdk.Handlers{
		Load: func(r *sdk.Room) error {
			state, _ := f.saved.LoadOrStore(r.ID(), handledNumbers{})
			r.Data = maps.Clone(state.(handledNumbers))
			return nil
		},
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error { r.Data = handledNumbers{}; return nil },
		Message: func(r *sdk.Room, s *sdk.Session, data []byte) {
			n, _ := strconv.Atoi(string(data))
			state := r.Data.(handledNumbers)
			state[s.User()] = append(state[s.User()], n)
			f.handled.Add(handledMessage{s.User(), n, len(state[s.User()]), r, time.Now()})
		},
		Save: func(r *sdk.Room) ([]byte, error) {
			if f.diskFull.Load() {
				return nil, errors.New("disk full")
			}
			f.saved.Store(r.ID(), r.Data)
			return nil, nil
		},
	}
}

func (f *movesFixture) expect(t *testing.T, pattern string, args ...string) {
	t.Helper()
	out, err := f.nodes[0].CLI(append(args, "--admin", f.nodes[0].Admin)...)
	if text := fmt.Sprint(string(out), err); !regexp.MustCompile(pattern).MatchString(text) {
		t.Fatalf("%v printed %q, want a match for %q", args, text, pattern)
	}
}

// Rule 27.1: A successful [move](docs/operations/backends.md#moving-rooms) disconnects no client, and every reliable client message is handled
// once and in order. This includes clients without an SDK, on any node.
func TestRoomsMoveOnCommand(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	f := &movesFixture{nodes: harness.NewCluster(t, 2, harness.NewDev).Start(), app: harness.NewApp("moves")}
	var rooms []string
	for i, n := range f.nodes {
		f.app.StartBackend(t, f.handlers(), n.Tunnel)
		f.nodes.WaitAll("the backend to be listed", func(n *harness.Node) bool { return len(n.Backends(f.app)) == i+1 })
		for _, b := range n.Backends(f.app) {
			if b.NodeID == n.Name {
				f.backends = append(f.backends, fmt.Sprint(b.ID))
			}
		}
		if i == 0 {
			rooms = createRooms(t, n, f.app, 4)
			f.expect(t, "no other backend", "drain", f.backends[0])
		}
	}
	t.Run("under load", func(t *testing.T) { f.moveUnderLoad(t, rooms[0]) })
	t.Run("drain and rebalance", func(t *testing.T) { f.drainAndRebalance(t, rooms[0]) })
}

// Rule 27.4: A room moves only if its backend can save it, unless the operator passes `--discard-state`.
func TestRoomsWithoutSaveMoveOnlyIfTheirStateMayBeLost(t *testing.T) {
	t.Parallel()
	f := &movesFixture{nodes: harness.NewCluster(t, 1, harness.NewDev).Start(), app: harness.NewApp("no-save")}
	n, handlers := f.nodes[0], f.handlers()
	handlers.Save = nil
	f.app.StartBackend(t, handlers, n.Tunnel)
	room, first := createRooms(t, n, f.app, 2)[0], ""
	for _, b := range n.Backends(f.app) {
		first = fmt.Sprint(b.ID)
	}
	f.app.StartBackend(t, handlers, n.Tunnel)
	for _, command := range [][]string{{"rooms", "move", room}, {"rebalance"}, {"drain", first}} {
		f.expect(t, `(?s)exit status 1.*no save handler.*--discard-state`, command...)
	}
	f.expect(t, "moved room "+room, "rooms", "move", room, "--discard-state")
	f.expect(t, "moved: 1, left: 0\n<nil>", "drain", first, "--discard-state")
}

// moveUnderLoad moves a room back and forth, while both kinds of client send on both nodes.
func (f *movesFixture) moveUnderLoad(t *testing.T, room string) {
	const moves = 20
	var players []*player
	var stops []func()
	sent := make([]int, 4)
	for i := range sent {
		p := join(t, f.nodes[i/2], f.app, kinds[i%2], userName(i), room)
		players = append(players, p)
		stops = append(stops, harness.RunEvery(t, time.Millisecond, func(int) {
			sent[i]++
			_ = p.send(fmt.Append(nil, sent[i])) // checkUndisturbed reports a closed connection
		}))
	}
	for i := range moves {
		count := len(f.handled.All())
		harness.WaitFor(t, "more messages", func() bool { return len(f.handled.All()) > count+100 })
		_, err := f.nodes[i/2%2].AdminAPI().MoveRoom(t.Context(), "", room, admin.MoveRequest{To: f.backends[(i+1)%2]})
		harness.Check(t, err)
	}
	var pauses []time.Duration
	for i, p := range players {
		stops[i]()
		var got []handledMessage
		harness.WaitFor(t, "the last message", func() bool {
			got = f.handled.Filter(func(m handledMessage) bool { return m.user == p.user })
			return len(got) > 0 && got[len(got)-1].number == sent[i]
		})
		for j, m := range got {
			if m.number != j+1 || m.ofUser != j+1 {
				t.Fatalf("%s client %s: message %d was handled as number %d, and as number %d of the saved room", p.kind, p.user, m.number, j+1, m.ofUser)
			}
			if j > 0 && m.room != got[j-1].room {
				pauses = append(pauses, m.at.Sub(got[j-1].at))
			}
		}
		p.checkUndisturbed(t)
	}
	slices.Sort(pauses)
	t.Logf("%d moves, %v messages; pause: p50 %v, max %v", moves, sent, pauses[len(pauses)/2], slices.Max(pauses))
}

func (f *movesFixture) drainAndRebalance(t *testing.T, room string) {
	first, second := f.backends[0], f.backends[1]
	f.expect(t, "already on backend", "rooms", "move", room, "--to", first)
	f.expect(t, `"to": `+second, "rooms", "move", room, "--json")
	f.expect(t, `^ROOM.*\n\w+ .*\n<nil>`, "rebalance", "--dry-run")
	f.expect(t, "moved: 1, left: 0\n<nil>", "rebalance")
	f.expect(t, `^ROOM.*\n(.*any.*\n){2}<nil>`, "drain", first, "--dry-run")

	f.diskFull.Store(true)
	f.expect(t, `(?s)moved: 0, left: 2.*exit status 1.*could not save`, "drain", first)
	f.expect(t, "is draining", "rooms", "move", room, "--to", first)
	f.diskFull.Store(false)
	f.expect(t, `(?s)"left": \[\].*<nil>`, "drain", first, "--rate", "100", "--json")
	f.expect(t, `(.* running +\w+ +`+second+` .*\n){4}`, "rooms")
	f.expect(t, "gets new rooms again", "drain", first, "--cancel")
	f.expect(t, "moved room "+room, "rooms", "move", room, "--to", first)
	for labels, want := range map[string]float64{`"drain",result="failed"`: 2, `"drain",result="moved"`: 2, `"rebalance",result="moved"`: 1} {
		name := "trunkline_edge_moves_total{cause=" + labels + "}"
		if got := f.nodes[0].Metric(name) + f.nodes[1].Metric(name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}
