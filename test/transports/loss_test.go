//go:build e2e

package transports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	loss = 0.05
	// oneWay is the one-way network delay. A retransmission adds at least twice this delay.
	oneWay = 50 * time.Millisecond
)

// Rule 14.1: Every client keeps these promises on every transport: Go, JavaScript, C#, C and Godot. That holds with one node,
// and with the backend at the same node of a cluster or at another one. Clients of all kinds can share a room. A lost
// unreliable message delays no later one.
//
// Messages cross a lossy network in both directions. Reliable messages serve as a control: their retransmissions show that
// the test can detect delays.
func TestLostUnreliableMessageDelaysNoLaterOne(t *testing.T) {
	direct := harness.NewLocalDev(t).Start()
	b := startBackend(t, layout{backend: harness.Cluster{direct}}, clients, direct.Tunnel)
	for _, k := range clients {
		node, p := *direct, b.players[k.name]
		addr := map[string]*string{"quic": &node.Client, "udp": &node.UDP}[k.transport]
		if addr == nil {
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			testenv.NeedTools(t, k.tools...)
			proxy := faultnet.StartUDPProxy(t, *addr)
			*addr = proxy.Addr
			p.connect(&fixture{t: t}, harness.Cluster{&node}, "lossy")
			ctx := harness.Context(t)
			harness.Check(t, p.roundTrip(ctx, "hello"))
			proxy.SetPath(netsim.Path{Loss: loss, Delay: oneWay})
			unreliable, reliable, err := p.measureRoundTrips(ctx, 300)
			harness.Check(t, errors.Join(err, p.finish(ctx)))
			lost, late, after := unreliable.countLostAndLate()
			_, reliableLate, _ := reliable.countLostAndLate()
			t.Logf("of %d unreliable messages %d were lost and %d came late, %d of them after a lost one; of the reliable ones %d came late, by %v at most",
				len(unreliable), lost, late, after, reliableLate, slices.Max(reliable).Round(time.Millisecond))
			if lost < 5 || reliableLate <= late {
				t.Error("too few packets were lost for a meaningful result")
			}
			if after > lost/2 { // tolerate some late messages, because a busy machine adds random delays
				t.Errorf("%d of %d lost messages delayed the next one", after, lost)
			}
		})
	}
}

// roundTripTimes holds the round-trip time of each message, or 0 if it was lost.
type roundTripTimes []time.Duration

// countLostAndLate returns the numbers of lost messages, late messages, and late messages that directly follow a loss. A
// message is late if its round-trip time exceeds the median by more than oneWay.
func (all roundTripTimes) countLostAndLate() (lost, late, after int) {
	usual := slices.Sorted(slices.Values(all))[len(all)/2]
	for i, d := range all {
		switch {
		case d == 0:
			lost++
		case d > usual+oneWay:
			late++
			if i > 0 && all[i-1] == 0 {
				after++
			}
		}
	}
	return lost, late, after
}

// measureRoundTrips sends count pairs of an unreliable and a reliable message, and returns their round-trip times.
func (p *player) measureRoundTrips(ctx context.Context, count int) (unreliable, reliable roundTripTimes, err error) {
	sent := make([]time.Time, count)
	unreliable, reliable = make(roundTripTimes, count), make(roundTripTimes, count)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := range count {
		<-tick.C
		sent[i] = time.Now()
		if err := errors.Join(p.sendUnreliable(fmt.Append(nil, "~", i)), p.sendText(fmt.Sprint(i))); err != nil {
			return nil, nil, err
		}
	}
	// The timeout starts now, because each send of a page is a call into the browser, which is slow on a busy machine.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), harness.Timeout)
	defer cancel()
	_, err = p.awaitEvent(ctx, "the last reply", func(e event) bool {
		var n int
		if _, err := fmt.Sscanf(string(e.Data), "~%d", &n); err == nil {
			unreliable[n] = e.At.Sub(sent[n])
		} else if _, err := fmt.Sscan(string(e.Data), &n); err == nil {
			reliable[n] = e.At.Sub(sent[n])
			return n == count-1
		}
		return false
	})
	return unreliable, reliable, err
}
