package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// longGrace gives the backend enough time to reconnect before its rooms move, even on a busy machine.
const longGrace = "--grace=10s"

// SDK clients and a backend exchange numbered messages while the tunnel repeatedly drops data and then breaks. The backend
// must handle every message exactly once and in order. A client that misses messages from the backend must be notified
// through OnGap.
func TestBrokenTunnelsLoseNothingSilently(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"one node": 1, "two nodes": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := harness.NewCluster(t, nodes, harness.NewServe, longGrace).Start()
			var proxies []*faultnet.TCPProxy
			var tunnels []string
			for _, c := range all {
				p := faultnet.StartTCPProxy(t, c.Tunnel)
				proxies, tunnels = append(proxies, p), append(tunnels, p.Addr)
			}
			d := startDelivery(t, all, tunnels)
			random := rand.New(rand.NewPCG(testenv.Seed(t), 1))
			for range 10 {
				time.Sleep(time.Duration(50+random.IntN(150)) * time.Millisecond)
				directions := 1 + random.IntN(3)
				for _, p := range proxies {
					p.Down.SetCut(directions&1 != 0)
					p.Up.SetCut(directions&2 != 0)
				}
				time.Sleep(time.Duration(20+random.IntN(100)) * time.Millisecond)
				for _, p := range proxies {
					p.Reset()
					p.Down.SetCut(false)
					p.Up.SetCut(false)
				}
				harness.WaitNext(t, "a new tunnel", &d.backend.Attached)
			}
			d.verify(t)
		})
	}
}

// The backend's owner node stops gracefully while clients of other nodes exchange messages with the backend.
func TestPlannedStopLosesNothingSilently(t *testing.T) {
	t.Parallel()
	all := harness.NewCluster(t, 3, harness.NewServe, longGrace).Start()
	all.WaitHealthy()
	d := startDelivery(t, all[1:], all[:2].TunnelAddrs())
	all[0].Stop()
	harness.WaitNext(t, "a new tunnel", &d.backend.Attached)
	d.verify(t)
}

// deliveryFixture is a backend and clients that exchange numbered messages.
type deliveryFixture struct {
	backend *harness.SDKBackend
	senders map[string]*sender // keyed by user ID
}

type sender struct {
	stop     func()
	sent     int
	handled  eventlog.Log[int]    // messages that the backend has handled
	received eventlog.Log[string] // "reply N", "broadcast N" or "gap LOST"
}

// startDelivery starts the backend and the clients, and waits until every client has received a message.
func startDelivery(t *testing.T, nodes harness.Cluster, tunnels []string) *deliveryFixture {
	t.Helper()
	a, d := harness.NewApp("delivery"), &deliveryFixture{senders: map[string]*sender{}}
	for i := range 6 {
		d.senders[userName(i)] = new(sender)
	}
	d.backend = a.StartBackend(t, sdk.Handlers{Message: d.handle}, tunnels...)
	for i := range len(d.senders) {
		s, c := d.senders[userName(i)], nodes[i%len(nodes)]
		client := a.Connect(t, sdk.ClientConfig{
			Addrs: []string{"ws://" + c.Client}, Room: fmt.Sprint("room", i/2), Token: a.IssueToken(t, c, userName(i)),
			OnMessage: func(data []byte) { s.received.Add(string(data)) },
			OnGap:     func(g sdk.Gap) { s.received.Add(fmt.Sprint("gap ", g.Lost)) },
		})
		s.stop = harness.RunEvery(t, time.Millisecond, func(int) {
			if client.Send(fmt.Append(nil, s.sent+1)) == nil {
				s.sent++
			}
		})
		harness.WaitNext(t, "a first message", &s.received)
	}
	return d
}

// handle records a message, and sends a numbered reply and a numbered broadcast.
func (d *deliveryFixture) handle(room *sdk.Room, from *sdk.Session, data []byte) {
	n, _ := strconv.Atoi(string(data))
	d.senders[from.User()].handled.Add(n)
	if last, _ := from.Data.(int); from.Send(fmt.Append(nil, "reply ", last+1)) == nil {
		from.Data = last + 1
	}
	if last, _ := room.Data.(int); room.Broadcast(fmt.Append(nil, "broadcast ", last+1)) == nil {
		room.Data = last + 1
	}
}

// verify stops the senders and checks that no message in either direction was duplicated, reordered or silently lost.
func (d *deliveryFixture) verify(t *testing.T) {
	t.Helper()
	time.Sleep(100 * time.Millisecond) // let some messages flow after the last fault
	for _, s := range d.senders {
		s.stop()
	}
	for user, s := range d.senders {
		harness.WaitFor(t, "the last message of "+user, func() bool { return slices.Contains(s.handled.All(), s.sent) })
		harness.WaitFor(t, "a gap for "+user, func() bool { return slices.Contains(s.received.All(), "gap 0") })
		checkSequence(t, user, s.handled.All(), 1, s.sent)
		last, gapless := map[string]int{}, map[string]bool{} // keyed by message kind
		for _, text := range s.received.All() {
			kind, number, _ := strings.Cut(text, " ")
			switch n, _ := strconv.Atoi(number); {
			case text == "gap 0":
				clear(gapless)
			case kind == "gap":
				t.Fatalf("%s reported %d lost messages", user, n)
			case n <= last[kind], n > last[kind]+1 && gapless[kind]:
				t.Fatalf("%s received %s after %d", user, text, last[kind])
			default:
				last[kind], gapless[kind] = n, true
			}
		}
	}
}
