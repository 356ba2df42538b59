package tunnel

import (
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/nodelist"
	"github.com/trunkline-edge/trunkline/wire"
)

// native is the node's end of a native tunnel.
type native struct {
	*connMux
	hello     wire.Hello            // the reply to the backend's hello, with the features that both have offered; constant
	helloSent bool                  // hello is in the batch or has left, so other frames may follow; guarded by the lock of w
	nodes     nodelist.Subscription // the addresses that the backend was last told; inactive until it asks
	search    roomSearch            // receives the answers to FindRooms and ProbeStore
	pid       int                   // 0 unless the backend is a process of this machine; owned by the reader
}

func newNative(c *conn, hello wire.Hello, peerWindow int) *native {
	t := &native{connMux: newConnMux(c, peerWindow), hello: hello}
	t.search.init(hello.Features)
	t.granter.setGrace(0)
	t.lastGrant = time.Now() // until now, the backend may have accepted the grants of its previous tunnel

	t.sendsRegion = true
	t.sendsRules = hello.Features&wire.FeatureRoomRules != 0
	t.sendsCreators = hello.Features&wire.FeatureProcesses != 0

	if c.cfg.BackendLease > 0 {
		t.granter.nodeLimit = c.cfg.BackendLease
		t.tick = leaseTick
		t.idleTimeout = SilentBackendTimeout
	}

	c.onClose = func(err *Error) {
		if err.Reason != ReasonPeer {
			t.sendClose(err.Reason)
		}
	}
	return t
}

func (t *native) Confirm(app wire.AppID, backend wire.BackendID, gen wire.Gen) {
	body := wire.RegisteredBody{
		Backend: backend, Gen: gen, HeartbeatMs: uint32(t.cfg.Heartbeat.Milliseconds()), Credit: window, App: app,
	}
	if t.granter.isActive() {
		body.LeaseMs = uint32(t.granter.longest().Milliseconds())
	}
	if t.hello.Features&wire.FeatureNodeRegion != 0 {
		body.Region = t.cfg.Region
	}
	cluster := t.cluster()

	b := t.w.Acquire()
	if !t.helloSent && !t.closed.Load() {
		b = t.appendHello(b)
		b = wire.AppendFrame(b, nodeOfferFrame(cluster))
		b = wire.AppendFrame(b, &wire.Frame{Type: wire.Registered, Payload: body.Append(nil)})
	}
	t.w.Release(b)
}

// appendHello appends the node's hello, which must precede all frames, and marks it as sent. The caller holds the write lock.
func (t *native) appendHello(b []byte) []byte {
	t.helloSent = true
	return wire.AppendHello(b, t.hello)
}

// sendClose sends and flushes a CLOSE frame for the whole tunnel, with reason and the close code that belongs to it. The node's hello goes
// first if it has not been sent yet.
func (t *native) sendClose(reason string) { t.sendCloseCode(closeCodeFor(reason), reason) }

func (t *native) sendCloseCode(code wire.Code, reason string) {
	b := t.w.Acquire()
	if !t.helloSent {
		b = t.appendHello(b)
	}
	b = wire.AppendFrame(b, &wire.Frame{Type: wire.Close, Code: code, Payload: []byte(reason)})
	t.w.Release(b)
	t.Flush()
}

// closeCodeFor returns the close code for a reason, which may be a Reason constant or the name of a code. The default is
// CodeGoingAway.
func closeCodeFor(reason string) wire.Code {
	for _, info := range wire.Codes() {
		if info.Name == reason {
			return info.Code
		}
	}

	switch reason {
	case ReasonLength, ReasonType, ReasonFrame:
		return wire.CodeProtocol
	case ReasonStalled:
		return wire.CodeSlow
	case ReasonPanic:
		return wire.CodeInternal
	case ReasonLimit, ReasonQuota, ReasonRate: // the registration had no effect, so the backend can keep its previous tunnel
		return wire.CodeRestart
	}
	return wire.CodeGoingAway
}

func (t *native) SendConnected(string) {}

func (t *native) Features() wire.Features { return t.hello.Features }

func (t *native) CancelCreate(room wire.RoomID, epoch wire.Epoch) {
	t.sendControl(&wire.Frame{Type: wire.RoomRefuse, Room: room, Epoch: epoch, Code: wire.CodeTryLater})
	t.Flush()
}
