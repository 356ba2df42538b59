package tunnel

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/lease"
	"github.com/trunkline-edge/trunkline/wire"
)

const testLease = 900 * time.Millisecond

// mutableConn discards all writes while muted is set, like a path that has lost one direction.
type mutableConn struct {
	net.Conn
	muted atomic.Bool
}

func (c *mutableConn) Write(b []byte) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// leasedPair is a tunnel with leases, in fake time.
type leasedPair struct {
	nodeLease, backendLease lease.Deadline
	nodeConn, backendConn   mutableConn
	attachment              *Attachment
	tunnel                  Tunnel
	sink                    *recorder
	nodeEnd, backendEnd     chan error
}

func withLeasedPair(t *testing.T, nodeLease time.Duration, test func(t *testing.T, p *leasedPair)) {
	withGracePair(t, nodeLease, 0, nil, test)
}

// withGracePair is like withLeasedPair, for a backend that asks for a grace period. adapt, if set, changes the node's end.
func withGracePair(t *testing.T, nodeLease, grace time.Duration, adapt func(*native), test func(t *testing.T, p *leasedPair)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer time.Sleep(time.Minute) // lets the connections linger
		defer cancel()
		p := &leasedPair{sink: newRecorder(), nodeEnd: make(chan error, 1), backendEnd: make(chan error, 1)}
		p.nodeConn.Conn, p.backendConn.Conn = net.Pipe()
		p.nodeLease.Extend(lease.Now(), nodeLease)
		cfg := Default()
		cfg.NodeLease.Node, cfg.BackendLease = &p.nodeLease, testLease
		go func() {
			_, tun, err := Accept(ctx, newPipeConn(&p.nodeConn, cfg), cfg)
			if err == nil {
				tun.Confirm(wire.AppID{}, 1, 1)
				if p.tunnel = tun; adapt != nil {
					adapt(tun.(*native))
				}
				tun.Flush()
				err = tun.Run(ctx, p.sink)
			}
			p.nodeEnd <- err
		}()
		var err error
		reg := &Registration{Kind: Native, Secret: "secret", BackendName: "a", Incarnation: [16]byte{1}, Grace: grace}
		if p.attachment, err = Attach(ctx, newPipeConn(&p.backendConn, cfg), reg, nil, Default()); err != nil {
			t.Fatal(err)
		}
		p.attachment.Renew(&p.backendLease)
		go func() { p.backendEnd <- p.attachment.Run(ctx, newRecorder()) }()
		synctest.Wait()
		test(t, p)
	})
}

func TestBackendKeepsItsLeaseWhileTheTunnelWorks(t *testing.T) {
	withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
		for range 600 {
			if left := p.backendLease.Left(); left < testLease/2 || left > testLease {
				t.Fatalf("%v of the lease are left", left)
			}
			time.Sleep(100 * time.Millisecond)
		}
		p.attachment.Close("going_away")
		if <-p.backendEnd; p.backendLease.Held() {
			t.Error("the lease outlives the tunnel")
		}
	})
}

func TestBackendIsQuietOnlyWhileItMissesRenewals(t *testing.T) {
	withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
		for _, muted := range []bool{false, true, false} {
			p.backendConn.muted.Store(muted)
			time.Sleep(time.Second)
			for range 10 {
				if time.Sleep(100 * time.Millisecond); p.tunnel.IsQuiet() != muted {
					t.Fatalf("IsQuiet returned %v", !muted)
				}
			}
		}
	})
}

func TestLateGrantDoesNotLengthenTheLease(t *testing.T) {
	withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
		const delay = 200 * time.Millisecond
		p.sink.onFlush.Store(new(func() { time.Sleep(delay) })) // the node writes its grant after this call
		time.Sleep(time.Second)
		for range 100 {
			if left := p.backendLease.Left(); left > testLease-delay {
				t.Fatalf("%v of the lease are left", left)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
}

// Proves rule 2.1.
func TestBackendLeaseEndsWithTheLeaseOfItsNode(t *testing.T) {
	withLeasedPair(t, 2*time.Second, func(t *testing.T, p *leasedPair) {
		time.Sleep(2 * time.Second)
		if p.backendLease.Held() {
			t.Error("the backend's lease outlives the node's")
		}
		p.attachment.Uplink(7, 1).ToAll(0, []byte("late"), false)
		p.attachment.Flush()
		if time.Sleep(SilentNodeTimeout + leaseTick); len(p.backendEnd) == 0 || ReasonOf(<-p.backendEnd) != ReasonIdle {
			t.Error("the backend has not left the silent node")
		}
		if slices.ContainsFunc(p.sink.all(), func(line string) bool { return line != "load 0 0" }) {
			t.Errorf("the node passed on %q", p.sink.all())
		}
	})
}

// The grace period counts from when the backend would give up a silent node. Its lease is long over by then.
//
// Proves rule 20.3.
func TestNodeClosesTheTunnelOfASilentBackend(t *testing.T) {
	withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
		p.backendConn.muted.Store(true)
		began := time.Now()
		if time.Sleep(testLease); p.backendLease.Held() {
			t.Error("the backend has a lease without a renewal")
		}
		err := <-p.nodeEnd
		if took := time.Since(began); ReasonOf(err) != ReasonIdle || took < SilentBackendTimeout || took > SilentBackendTimeout+leaseTick {
			t.Errorf("the node closed the tunnel after %v: %v", took, err)
		}
		if got, want := p.tunnel.AbandonedFor(), time.Since(began)-SilentNodeTimeout-RenewInterval(testLease); got != want {
			t.Errorf("the tunnel is abandoned for %v, want %v", got, want)
		}
	})
}

// Proves rule 2.1.
func TestOnlySilenceAfterTheLastGrantShortensTheGracePeriod(t *testing.T) {
	for name, end := range map[string]func(*leasedPair){
		"a reset during a silence": func(p *leasedPair) {
			p.backendConn.muted.Store(true)
			time.Sleep(SilentBackendTimeout - leaseTick/2)
			p.backendConn.Close()
		},
		"a grant long after its read": func(p *leasedPair) {
			synctest.Wait()
			p.tunnel.(*native).c.lastRead.Store(0) // as if the reader had been busy since
			p.tunnel.Close(ReasonIdle)
		},
	} {
		withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
			time.Sleep(time.Minute)
			end(p)
			if <-p.nodeEnd; p.tunnel.AbandonedFor() != 0 {
				t.Errorf("after %s, the tunnel is abandoned for %v", name, p.tunnel.AbandonedFor())
			}
		})
	}
}

// The node's reader blocks while a peer is slow. The backend then pauses, but both ends keep the tunnel.
//
// Proves rule 20.3.
func TestBusyReaderKeepsTheTunnel(t *testing.T) {
	withLeasedPair(t, time.Hour, func(t *testing.T, p *leasedPair) {
		p.sink.onFlush.Store(new(func() { time.Sleep(SilentBackendTimeout + time.Second) }))
		time.Sleep(4 * time.Second)
		p.sink.onFlush.Store(nil)
		time.Sleep(2 * time.Second)
		if len(p.backendEnd) > 0 {
			t.Fatalf("the tunnel has ended: %v", <-p.backendEnd)
		}
		if !p.backendLease.Held() {
			t.Error("the lease was not renewed")
		}
	})
}

func TestRenewerCountsAGrantFromItsHeartbeat(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		grace   time.Duration
		ignores bool
		renewal renewal
		left    time.Duration
	}{
		"a plain grant":           {renewal: renewal{sent: 100 * ms, answered: 300 * ms, granted: 2000 * ms}, left: 1800 * ms},
		"beyond the grace period": {grace: 1000 * ms, renewal: renewal{sent: 100 * ms, answered: 300 * ms, granted: 2000 * ms}, left: 700 * ms},
		"ignored":                 {ignores: true, renewal: renewal{sent: 100 * ms, answered: 300 * ms, granted: 2000 * ms}},
		"from the future":         {renewal: renewal{sent: 400 * ms, answered: 300 * ms, granted: 2000 * ms}},
		"from before the tunnel":  {renewal: renewal{sent: -ms, answered: 300 * ms, granted: 2000 * ms}},
	} {
		start := time.Unix(1000, 0)
		deadline := &lease.Deadline{Clock: func() time.Time { return start.Add(test.renewal.answered) }}
		l := leaseRenewer{deadline: deadline, longest: time.Minute}
		l.setGrace(test.grace)
		l.ignoresGrants.Store(test.ignores)
		l.extend(start, test.renewal)
		if got := deadline.Left(); got != test.left {
			t.Errorf("%s: %v are left, want %v", name, got, test.left)
		}
	}
}

func TestGranterTakesTheShorterLimit(t *testing.T) {
	for _, test := range []struct{ nodeLimit, grace, want time.Duration }{
		{0, time.Second, 0},
		{3 * time.Second, 0, 3 * time.Second},
		{3 * time.Second, time.Second, 900 * time.Millisecond},
		{3 * time.Second, time.Minute, 3 * time.Second},
	} {
		g := leaseGranter{nodeLimit: test.nodeLimit}
		g.setGrace(test.grace)
		if got := g.grant(lease.Permit{}); got != test.want {
			t.Errorf("%+v: granted %v", test, got)
		}
	}
}
