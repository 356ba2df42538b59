package consensus

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
)

// dialFar makes cfg dial connections with the given round trip, and counts their writes.
func dialFar(cfg *Config, roundTrip time.Duration, writes *atomic.Int64) {
	var line netsim.LastMile
	line.SetPath(netsim.Path{Delay: roundTrip / 2})
	dial := cfg.Dial
	cfg.Timing, cfg.Dial = MultiRegion(), func(ctx context.Context, id string) (net.Conn, error) {
		conn, err := dial(ctx, id)
		if err != nil {
			return nil, err
		}
		return writeCounter{line.Wrap(conn), writes}, nil
	}
}

// Raft reads no more answers after a refusal. Its sender must notice that, however many requests are in flight.
//
// Proves rule distance.4.
func TestRefusalFreesThePipelinesSender(t *testing.T) {
	for name, refusal := range map[string]raft.AppendEntriesResponse{"other log": {Term: 1}, "later term": {Term: 2}} {
		t.Run(name, func(t *testing.T) {
			runWithFakeClock(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Second) }) // lets the delayed writes arrive
				const roundTrip = 100 * time.Millisecond
				ln, dial := listenInMemory(t)
				follower := raft.NewNetworkTransportWithLogger(
					newStreamLayer(&Config{ID: "f", Listener: ln}), 1, time.Second, hclog.NewNullLogger())
				defer follower.Close()
				go refuseAfterStall(t.Context(), follower, refusal)

				cfg := testConfig("")
				cfg.Dial = dial
				dialFar(&cfg, roundTrip, new(atomic.Int64))
				leader := newTransport(openPeer(t, cfg).Replica, hclog.NewNullLogger())
				defer leader.Close()
				for range 3 {
					leader.roundTrips.record("f", roundTrip)
				}
				p, err := leader.AppendEntriesPipeline("f", "f")
				if err != nil {
					t.Fatal(err)
				}
				defer p.Close()

				var sent atomic.Int64
				freed := make(chan struct{})
				go func() {
					defer close(freed)
					req := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1}}}
					for {
						if _, err := p.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
							return
						}
						sent.Add(1)
					}
				}()
				for (<-p.Consumer()).Response().Success {
				}
				if sent.Load() < 10 {
					t.Errorf("only %d requests were sent", sent.Load())
				}
				select {
				case <-freed:
				case <-time.After(time.Minute):
					t.Error("the sender is still blocked")
				}
			})
		})
	}
}

// refuseAfterStall accepts one request, stalls for a second, and refuses all others.
func refuseAfterStall(ctx context.Context, follower raft.Transport, refusal raft.AppendEntriesResponse) {
	first := <-follower.Consumer()
	first.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
	time.Sleep(time.Second)
	for {
		select {
		case rpc := <-follower.Consumer():
			rpc.Respond(&refusal, nil)
		case <-ctx.Done():
			return
		}
	}
}

// The limits are at most a tenth above the requests that a voter gets in a minute without a pipeline.
func TestIdleFarVoterGetsFewRequests(t *testing.T) {
	for roundTrip, limit := range map[time.Duration]int64{90 * time.Millisecond: 721, 280 * time.Millisecond: 336} {
		t.Run(roundTrip.String(), func(t *testing.T) {
			runWithFakeClock(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Second) }) // lets the delayed writes arrive
				var writes atomic.Int64
				g := newGroup(t, 3, func(_ int, cfg *Config) {
					dialFar(cfg, roundTrip, &writes)
					cfg.Timing.Ping = 0 // pings do not depend on the pipeline
				})
				time.Sleep(5 * time.Second)
				writes.Store(0)
				time.Sleep(time.Minute)
				if got := writes.Load() / 2; got > limit {
					t.Errorf("a voter got %d requests in a minute, want at most %d", got, limit)
				}
				if err := g.waitLeader().ConfirmLeadership(t.Context(), g.waitLeader().Term()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
