package transports

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/process"
	"github.com/trunkline-edge/trunkline/test/relay"
	"github.com/trunkline-edge/trunkline/test/suite"
)

// Transports with datagrams, and how a client reaches a node through a relay.
var throughRelay = map[string]func(t *testing.T, n *process.Dev) *relay.UDP{
	"quic": func(t *testing.T, n *process.Dev) *relay.UDP {
		r := relay.StartUDP(t, n.Client)
		n.Client = r.Addr()
		return r
	},
	"udp": func(t *testing.T, n *process.Dev) *relay.UDP {
		r := relay.StartUDP(t, n.UDP)
		n.UDP = r.Addr()
		return r
	},
}

const (
	loss = 0.05
	// oneWay is the time that a packet takes. A lost one that is sent again comes at least a round trip late.
	oneWay = 50 * time.Millisecond
)

// Unreliable and reliable messages go to the backend and back through a network that loses packets. A lost unreliable message delays no
// later one. The reliable messages show that the test would see that.
func TestLostUnreliableMessageDelaysNoLaterOne(t *testing.T) {
	w := &world{t: t, nodes: startNodes(t, suite.Children(t), 1)}
	b := startBackend(w, "canary-secret-"+t.Name(), w.nodes[0].Tunnel)
	for _, k := range clients {
		wrap := throughRelay[k.transport]
		if wrap == nil {
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			if k.missing != "" {
				t.Skip(k.missing)
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			node := *w.nodes[0]
			r := wrap(t, &node)
			token, err := b.token(k.name)
			if err != nil {
				t.Fatal(err)
			}
			p := &player{kind: k, backend: b, user: k.name}
			if p.driver, err = p.open(w, place{[]*process.Dev{&node}, b.app(), "lossy", token}); err != nil {
				t.Fatal(err)
			}
			if err := p.asks(ctx, "hello"); err != nil {
				t.Fatal(err)
			}
			r.Worsen(loss, oneWay)
			loose, firm, err := p.measures(ctx)
			if err := errors.Join(err, p.accounts(ctx)); err != nil {
				t.Fatal(err)
			}
			lost, late, after := loose.judge()
			_, firmLate, _ := firm.judge()
			t.Logf("of %d unreliable messages %d were lost and %d came late, %d of them after a lost one; of the reliable ones %d came late, by %v at most",
				len(loose), lost, late, after, firmLate, slices.Max(firm).Round(time.Millisecond))
			if lost < 5 || firmLate <= late {
				t.Error("the network has lost too little for a judgement")
			}
			if after > lost/2 { // a busy machine delays some, but not those after a lost one in particular
				t.Errorf("%d messages came late after %d lost ones", after, lost)
			}
		})
	}
}

// trips are the times from sending messages to their replies; 0 = none came.
type trips []time.Duration

// judge counts the lost messages, those that took half a round trip longer than usual, and the late ones that follow a lost one.
func (all trips) judge() (lost, late, after int) {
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

// measures sends both kinds of messages side by side.
func (p *player) measures(ctx context.Context) (loose, firm trips, err error) {
	const count = 300
	sent := make([]time.Time, count)
	loose, firm = make(trips, count), make(trips, count)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := range count {
		<-tick.C
		sent[i] = time.Now()
		if err := errors.Join(p.sendUnreliable(fmt.Append(nil, "~", i)), p.say(fmt.Sprint(i))); err != nil {
			return nil, nil, err
		}
	}
	_, err = p.until(ctx, "the last reply", func(e event) bool {
		var n int
		if _, err := fmt.Sscanf(string(e.Data), "~%d", &n); err == nil {
			loose[n] = e.At.Sub(sent[n])
		} else if _, err := fmt.Sscan(string(e.Data), &n); err == nil {
			firm[n] = e.At.Sub(sent[n])
			return n == count-1
		}
		return false
	})
	return loose, firm, err
}
