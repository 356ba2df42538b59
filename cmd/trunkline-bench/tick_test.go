package main

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

func TestTickFailsForALostInputOrBroadcast(t *testing.T) {
	const inputs = 3
	for name, c := range map[string]struct {
		lostInput, lostTick uint64
		want                string
	}{
		"nothing lost":    {},
		"first input":     {lostInput: 1, want: errInput.Error()},
		"last input":      {lostInput: inputs, want: "confirm 29 of 30 inputs"},
		"first broadcast": {lostTick: 1, want: errOrder.Error()},
	} {
		synctest.Test(t, func(t *testing.T) {
			room := &bareRoom{tickRoom: newTickRoom()}
			l := &tickLoad{workload: newWorkload(t.Context(), loadFlags{tickMessageSize, timingFlags{Duration: time.Second}}, nil)}
			defer l.close()
			for player := range tickPerRoom {
				near, far := net.Pipe()
				l.conns = append(l.conns, newConn(near, true))
				room.clients = append(room.clients, far)
				for seq := uint64(1); seq <= inputs; seq++ {
					l.expected.Add(1)
					if player > 0 || seq != c.lostInput {
						room.input(player, setHeader(newTemplate(tickMessageSize), seq, 0))
					}
				}
			}
			l.spawn(func() error {
				for chans.Sleep(l.ctx, tickInterval) {
					broadcast := room.tick()
					if room.ticks != c.lostTick {
						room.send(broadcast)
					}
				}
				return nil
			})
			_, err := l.measure(&server{})
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got error %v, want %q", name, err, c.want)
			}
		})
	}
}
