//go:build e2e

package node

import (
	"crypto/tls"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func tlsFlags(t *testing.T) []string {
	flags, _ := harness.TLSFlags(t)
	return flags
}

// recorder is an app with a backend that records sessions and numbered messages.
type recorder struct {
	harness.App
	sessions eventlog.Log[sdk.Info]
	handled  eventlog.Log[int]
}

func startRecorder(t *testing.T, c *harness.Node) *recorder {
	r := &recorder{App: harness.NewApp("recorder")}
	r.StartBackend(t, sdk.Handlers{
		Join: func(_ *sdk.Room, s *sdk.Session) error {
			r.sessions.Add(s.Info())
			return nil
		},
		Message: func(_ *sdk.Room, _ *sdk.Session, data []byte) {
			n, _ := strconv.Atoi(string(data))
			r.handled.Add(n)
		},
	}, c.Tunnel)
	return r
}

func (r *recorder) join(t *testing.T, c *harness.Node, addrs ...string) *harness.Client {
	client := r.Connect(t, sdk.ClientConfig{
		Addrs: addrs, InOrder: true, Room: "room", Token: r.IssueToken(t, c, "ann"), TLS: &tls.Config{InsecureSkipVerify: true},
	})
	harness.WaitNext(t, "the connection", &client.Connects)
	return client
}

// sendDuringFault sends messages before, during and after a fault. The backend must handle each message exactly once and in
// order.
func (r *recorder) sendDuringFault(t *testing.T, client *harness.Client, fault func()) {
	t.Helper()
	var sent atomic.Int64
	sent.Store(int64(len(r.handled.All())))
	stop := harness.RunEvery(t, 5*time.Millisecond, func(int) {
		n := sent.Add(1)
		if err := client.Send(fmt.Append(nil, n)); err != nil {
			t.Error(err)
		}
	})
	waitHandled(t, &r.handled, int(sent.Load())+40)
	fault()
	waitHandled(t, &r.handled, int(sent.Load())+20)
	stop()
	harness.Check(t, client.Flush(harness.Context(t)))
	checkSequence(t, "ann", r.handled.All(), 1, int(sent.Load()))
}

// Unlike TCP, UDP sends no reset when a node dies, so the client must detect the failure itself.
//
// Proves rule 10.4.
func TestQUICClientFailsOverToAnotherNode(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	all := harness.NewCluster(t, 3, harness.NewServe, tlsFlags(t)...).Start()
	all.WaitHealthy() // until then, n1 is the only voter, and killing it would cost the cluster its quorum
	r := startRecorder(t, all[1])
	client := r.join(t, all[1], "quic://"+all[0].Client, "quic://"+all[2].Client)
	r.sendDuringFault(t, client, func() {
		killed := all[0].Kill()
		if c := harness.WaitNext(t, "another connection", &client.Connects); c.Addr != "quic://"+all[2].Client || !c.Resumed {
			t.Errorf("connected to %+v, want a resumed session at n3", c)
		}
		if took := time.Since(killed); took > 3*time.Second {
			t.Errorf("reconnecting took %v, want at most 3s", took)
		}
	})
}

// Rule 10.4: A QUIC client keeps its session when its address changes. If its node dies, another one serves it within 3 s, and
// no acknowledged message is lost.
func TestQUICClientKeepsItsSessionWhenItsAddressChanges(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	c := harness.NewDev(t).Start()
	r, proxy := startRecorder(t, c), faultnet.StartUDPProxy(t, c.Client)
	client := r.join(t, c, "quic://"+proxy.Addr)
	for _, change := range []func(){proxy.Rebind, proxy.Block, proxy.Rebind} {
		r.sendDuringFault(t, client, change)
	}
	if connects := client.Connects.All(); len(connects) != 1 {
		t.Errorf("the client reconnected: %+v", connects)
	}
	if sessions := r.sessions.All(); len(sessions) != 1 || sessions[0].Transport != "quic" {
		t.Errorf("sessions = %+v, want one on QUIC", sessions)
	}
}
