package room

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/internal/limits/overload"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestChannelNumbersWrapAround(t *testing.T) {
	var c Channels[Session]
	used := c.Add(&Session{})
	c.last = 1<<32 - 1
	if n := c.Add(&Session{}); n == 0 || n == used {
		t.Errorf("got channel %d while %d is in use", n, used)
	}
}

type tablelessPlacer struct{ env.Placer }

func (tablelessPlacer) Table() *placement.Table { return nil }
func (tablelessPlacer) LeaseID() wire.LeaseID   { return 1 }

type heartbeatCounter struct {
	entrance.Out
	sent atomic.Int32
}

func (*heartbeatCounter) Waiting()                        {}
func (*heartbeatCounter) ReportWait(wire.WaitReason) bool { return false }

func (c *heartbeatCounter) Heartbeat() error {
	c.sent.Add(1)
	return nil
}

// A failover wakes thousands of held clients at once. The test stands for those ahead by occupying the only slot.
//
// Proves rule untrusted.8.
func TestHeldClientWaitsForItsTurn(t *testing.T) {
	for name, wantHeartbeats := range map[string]int32{"to send a heartbeat": 1, "to retry its message": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				slots, out, wake := overload.NewSlots(1, nil), new(heartbeatCounter), make(chan struct{})
				s := &Session{out: out}
				s.room = &Room{env: env.New(env.Config{}, tablelessPlacer{}, nil)}
				s.room.env.Slots = slots
				var retries atomic.Bool
				slot := slots.Take()
				go func() { retries.Store(s.waitToRetry(&SendState{wake: wake}, true)) }()
				time.Sleep(time.Duration(wantHeartbeats) * heartbeatInterval)
				synctest.Wait()
				close(wake)
				if synctest.Wait(); retries.Load() || out.sent.Load() > 0 {
					t.Error("the client has not waited")
				}
				slots.Release(slot)
				if synctest.Wait(); !retries.Load() || out.sent.Load() != wantHeartbeats {
					t.Errorf("after its turn, retries is %v with %d heartbeats", retries.Load(), out.sent.Load())
				}
			})
		})
	}
}

// flushLog notes the order of the writes to a client and to its backend.
type flushLog struct {
	entrance.Out
	name  string
	order *[]string
}

func (flushLog) Acked(uint64) bool               { return true }
func (flushLog) ReportWait(wire.WaitReason) bool { return false }
func (l flushLog) Flush()                        { *l.order = append(*l.order, l.name) }

func TestNodeAcknowledgesForABackendOnlyAfterTheWrite(t *testing.T) {
	var order []string
	s := &Session{out: flushLog{name: "client", order: &order}, unflushed: flushLog{name: "backend", order: &order}, ackDue: 1}
	if rest := s.TakeUnflushed(); rest != nil || !slices.Equal(order, []string{"backend", "client"}) {
		t.Errorf("the writes went to %q, and %v is left", order, rest)
	}
}
