package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/protocol/redial"
	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCrowdCountsLostAndRepeatedMessages(t *testing.T) {
	p := &player{sent: 7}
	for _, number := range []uint32{1, 2, 2, 5, 6} { // 3 and 4 are lost, and 7 has no reply
		p.reply.Tally.add(number, 1)
	}
	p.reply.Tally.add(6, 2)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var report crowdReport
	(&crowd{players: []*player{p}}).count(ctx, &report)
	if report.Sent != 7 || report.Lost != 3 || report.Repeated != 1 || report.Retried != 1 {
		t.Errorf("got %+v", report)
	}
}

func TestCrowdFailsOnlyForDisconnectsFromLivingNodes(t *testing.T) {
	for node, wantFailures := range map[string]int{"killed": 0, "living": 1} {
		c, result := &crowd{deadNode: "killed", disconnects: map[[2]string]int{{node, "EOF"}: 2}}, new(crowdResult)
		if result.addDisconnects("disconnected", c.follow(t.Context(), crowdOrder{})); len(result.failures) != wantFailures {
			t.Errorf("the %s node causes the failures %v", node, result.failures)
		}
	}
}

// A client that drew each address anew could draw a dead node many times, and the benchmark would report its backoff as an outage.
func TestLightClientTriesEachNodeOncePerRound(t *testing.T) {
	const nodes = 8
	cfg, dialed := sdk.ClientConfig{App: "app"}, make(chan int, nodes)
	for i := range nodes {
		node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			select {
			case dialed <- i:
			case <-t.Context().Done():
			}
			panic(http.ErrAbortHandler) // drops the connection
		}))
		t.Cleanup(node.Close)
		cfg.Addrs = append(cfg.Addrs, "ws://"+node.Listener.Addr().String())
	}
	client := newLightClient(cfg)
	testenv.Go(t, client.Run)
	tried := map[int]bool{}
	for range nodes {
		tried[testenv.Receive(t, dialed, "the client has stopped dialing")] = true
	}
	if len(tried) != nodes {
		t.Errorf("the first %d attempts reached only the nodes %v", nodes, tried)
	}
}

// Clients that came straight back to a busy node would make a fault look worse than it is with an SDK.
func TestLightClientWaitsWhenANodeIsBusy(t *testing.T) {
	for name, refuse := range map[string]http.HandlerFunc{
		"status": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) },
		"close code": func(w http.ResponseWriter, r *http.Request) {
			if nc, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
				defer nc.Close()
				_, _ = wsutil.ReadClientBinary(nc)
				_ = ws.WriteFrame(nc, ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusCode(wire.CodeTryLater), "")))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dialed := make(chan time.Time, 2)
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				select {
				case dialed <- time.Now():
				case <-t.Context().Done():
				}
				refuse(w, r)
			}))
			t.Cleanup(node.Close)
			addr := "ws://" + node.Listener.Addr().String()
			client := newLightClient(sdk.ClientConfig{Addrs: []string{addr, addr}, App: "app", Room: "5", Token: "a-token"})
			testenv.Go(t, client.Run)
			first := testenv.Receive(t, dialed, "the client does not dial")
			if pause := testenv.Receive(t, dialed, "the client has stopped dialing").Sub(first); pause < redial.MinDelay/2 {
				t.Errorf("the client dialed its second address after %v", pause)
			}
		})
	}
}

func TestCrowdFailsForElectionsAndLostLeases(t *testing.T) {
	for name, c := range map[string]struct {
		after        nodeHealth
		leaderKilled bool
		wantFailures int
	}{
		"calm":              {nodeHealth{leaseHeld: true, failedRenewals: 1}, false, 0},
		"election":          {nodeHealth{leaseHeld: true, term: 1}, false, 1},
		"split vote":        {nodeHealth{leaseHeld: true, term: 2, electionsWon: 1}, true, 0},
		"second succession": {nodeHealth{leaseHeld: true, term: 2, electionsWon: 2}, true, 1},
		"expired lease":     {nodeHealth{}, false, 1},
		"new lease":         {nodeHealth{leaseHeld: true, leaseID: 1}, false, 1},
	} {
		node, result := new(subprocess.Dev), new(crowdResult)
		result.addHealth(map[*subprocess.Dev]nodeHealth{node: {leaseHeld: true}}, map[*subprocess.Dev]nodeHealth{node: c.after}, c.leaderKilled)
		if len(result.failures) != c.wantFailures {
			t.Errorf("%s causes the failures %v", name, result.failures)
		}
	}
}
