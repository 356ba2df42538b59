package owner

import (
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// A Client is the client's side of a Member: a room.Session, or a proxy for a session on another node. Callers hold the room's
// lock, except for Deliver and Acked.
type Client interface {
	// Deliver queues a message for the client.
	Deliver(b *room.Batch, payload []byte, unreliable bool)
	// Acked is called when the backend has handled the client's messages up to seq.
	Acked(b *room.Batch, seq uint64)
	// Lost is called when the backend has given up message seq. A call of Acked follows.
	Lost(b *room.Batch, seq uint64)
	// Accepted is called when the backend has accepted the session.
	Accepted(b *room.Batch)
	// Mute excludes the session from broadcasts until the next call to Accepted.
	Mute()
	// Pause is called when the backend has lost its tunnel.
	Pause()
	// Resume is called when the member is ready to forward the client's messages.
	Resume()
	// ResendToBackend asks the client to resend its messages, starting at sequence number first.
	ResendToBackend(first uint64)
	// Gap notifies the client that it may have missed messages.
	Gap()
	// Sequence is called with the number of the backend's next message. The backend can resend the messages from first on.
	Sequence(next, first uint64)
	// Kick disconnects the client.
	Kick(code wire.Code, reason string)
}

type memberState uint8

const (
	memberWaiting memberState = iota // the session has not been opened on the current tunnel
	memberLoading                    // the session is open, but its messages wait until the backend has loaded the room
	memberOpen                       // the session's messages are forwarded to the backend
	memberClosed
)

// HostedSession holds the owner node's state for one session. It implements room.Channel. All methods require the room's lock.
type HostedSession struct {
	info   *tunnel.Session
	client Client
	host   *HostedRoom
	filter Filter // may be nil
	serial uint64 // orders members by creation

	state       memberState
	announced   bool          // the member was open on this or an earlier tunnel
	bodyPending bool          // see AwaitBody
	roundTrip   atomic.Uint32 // see KeepRoundTrip
	response    responseProgress
	toBackend   delivery.ToBackend

	onProbation bool  // the session is open, but its messages wait; see probation
	turn        *turn // nil until a suspect message has waited on the current tunnel
	isolation   room.Isolation
}

// memberKey identifies a session. The ConnID alone is ambiguous, because a peer can relay a leave notification for another
// node's session. The relayed ConnID then carries the peer's lease ID and can collide with one of the peer's own sessions.
type memberKey struct {
	conn   wire.ConnID
	client wire.ClientID
}

func (m *HostedSession) key() memberKey { return memberKey{m.info.Conn, m.info.Client} }

// NewMember returns a member to pass to Host.Add. The member retains info and updates it each time the session opens on a
// tunnel.
func (o *Owner) NewMember(info *tunnel.Session, c Client) *HostedSession {
	m := &HostedSession{info: info, client: c, serial: o.lastMember.Add(1)}
	m.toBackend.Start(info.Next)
	return m
}

// Add adds m to the room, and announces m to the backend as soon as possible. If a node has opened the same session twice,
// the newer member replaces the older one.
func (h *HostedRoom) Add(m *HostedSession) {
	m.host, m.filter = h, h.backend.protocol.NewFilter(h.backend.id, m.info)
	h.backend.protocol.AddSession(h.backend.Process, m.info)
	first, duplicate := len(h.members) == 0, h.members[m.key()]
	if duplicate != nil && duplicate.serial > m.serial {
		m.closeSuperseded()
		return
	}
	if h.members[m.key()] = m; m.info.Kind.IsRequest() {
		h.room.Linger()
	}
	if h.tunnel != nil && !h.loading && h.move == nil {
		h.driver.Join(m, first)
	}
	if duplicate != nil {
		duplicate.closeSuperseded()
	}
}

// closeSuperseded removes m after a newer member has replaced it. It queues no leave notification, because the session
// continues with the newer member.
func (m *HostedSession) closeSuperseded() {
	if m.state != memberOpen {
		m.Discard()
	} else if m.host.backend.Sessions && m.host.move != nil { // the newer member has no channel until the move has failed
		m.Close(wire.CodeAbnormal)
	}
	m.Kick(wire.CodeGoingAway, wire.CodeGoingAway.Reason())
}

// User returns the session's user.
func (m *HostedSession) User() string { return m.info.User }

// Returns reports whether the session, or an earlier one of its client, has been open before.
func (m *HostedSession) Returns() bool { return m.info.Resumed || m.announced }

// IsWaiting reports whether the member has yet to be opened on the host's tunnel.
func (m *HostedSession) IsWaiting() bool { return m.state == memberWaiting }

// Loaded forwards the messages of a member that has waited for its room to load.
func (m *HostedSession) Loaded() {
	if m.state == memberLoading {
		m.resume()
	}
}

// Open opens the member's session on the host's tunnel. If sendFrame is false, the backend is not told.
func (m *HostedSession) Open(sendFrame bool) {
	h := m.host
	if m.info.Kind != tunnel.Player && !m.mayOpenExchange() {
		return
	}
	if !m.passCrashCheck() {
		return
	}
	if m.announced {
		m.info.Resumed = true
		m.reportLosses()
		if m.state == memberClosed { // the client could not resend its lost messages and was disconnected
			return
		}
	}
	m.announced, m.state = true, memberLoading
	m.info.Gen, m.info.Next = h.tunnel.Gen, m.toBackend.Next()
	if h.backend.Sessions {
		m.info.Channel = h.tunnel.channels.Add(m)
		if m.info.Resumed {
			m.toBackend.Suspect(h.owner.rooms.InFlight.LastSuspect(h.room.App, m.info))
			m.turn = nil
		}
	}
	if !h.loading || !m.info.Resumed { // a backend that takes over a room drops messages until it has loaded the room
		m.resume()
	}
	if sendFrame {
		if lease, ok := h.tunnel.env.Table.Lease(m.info.Conn.Node); ok {
			m.info.Region = lease.Region
		}
		h.notePlayer(m)
		h.sendHandover()
		h.driver.Sending()
		h.downlink.Open(m.info)
		h.downlink.RoundTrip(m.info, m.roundTrip.Load())
		if m.bodyPending {
			m.Send(1, nil, false)
		}
		if !m.info.Kind.IsRequest() || m.bodyPending { // a request shares a write with its body
			h.room.FlushLater(h.downlink.Conn)
		}
	}
}

// reportLosses handles messages that the previous tunnel may have lost. Without acknowledgements, the client is notified of a
// gap. Otherwise the backend reports gaps, so the client is only asked to resend unacknowledged messages.
func (m *HostedSession) reportLosses() {
	if !m.host.backend.Acks {
		m.client.Gap()
	} else if d := m.toBackend.Retry(); d.Action == delivery.Resend {
		m.client.ResendToBackend(d.From)
	}
}

func (m *HostedSession) resume() {
	m.state = memberOpen
	if !m.onProbation {
		m.client.Resume()
	}
}

func (m *HostedSession) pause() {
	h := m.host
	if m.info.Kind.IsRequest() && m.state == memberOpen {
		m.endRequest()
		return
	}
	if h.backend.Sessions && m.state == memberOpen {
		h.tunnel.channels.Remove(m.info.Channel)
		if m.info.Conn.Node == h.owner.env.Node { // each node counts its own clients
			_, count := m.toBackend.InFlight()
			h.owner.env.Stats.Unacked.Add(count)
		}
	}
	m.state = memberWaiting
	m.client.Pause()
}

// Kick closes the member and disconnects its client.
func (m *HostedSession) Kick(code wire.Code, reason string) {
	m.Close(code)
	m.client.Kick(code, reason)
}

// Close implements room.Channel.
func (m *HostedSession) Close(code wire.Code) {
	h, wasOpen := m.host, m.state == memberOpen
	defer h.owner.env.Recover(nil) // a panic here must not close the room's other members
	switch b := h.backend; {
	case !m.remove():
	case b.Sessions && !m.Returns(): // the backend never saw the session
	case !wasOpen && code == wire.CodeAbnormal: // the backend ends the session if the client does not resume it
	case !wasOpen || h.loading || h.tunnel.defersLeaves.Load():
		h.owner.Leaves.Later(h.room, b.Process, m.info)
	case b.protocol.Leave(b.Process, m.info, h.tunnel.TunnelID):
		h.driver.Sending()
		h.downlink.Close(m.info, m.toBackend.Next(), code)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// Discard implements room.Channel.
func (m *HostedSession) Discard() {
	if m.remove() {
		m.host.backend.protocol.Forget(m.host.backend.Process, m.info)
	}
}

// remove takes the member out of its host. It returns false if the member was already closed.
func (m *HostedSession) remove() bool {
	h := m.host
	if m.state == memberClosed {
		return false
	}
	if h.backend.Sessions && m.state == memberOpen {
		h.tunnel.channels.Remove(m.info.Channel)
		m.noteDeparture()
	}
	if h.members[m.key()] == m {
		delete(h.members, m.key())
		h.notePlayer(m)
	}
	if m.filter != nil {
		m.filter.Release()
	}
	m.state = memberClosed
	return true
}
