package owner

import (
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

// Member holds the owner node's state for one session. It implements room.Channel. All methods require the room's lock.
type Member struct {
	info   *tunnel.Session
	client Client
	host   *Host
	sender *sender // nil for a native backend
	serial uint64  // orders members by creation

	state     memberState
	announced bool // the member was open on this or an earlier tunnel
	toBackend delivery.ToBackend

	turn      *turn // nil until a suspect message has waited on the current tunnel
	isolation room.Isolation
}

// memberKey identifies a session. The ConnID alone is ambiguous, because a peer can relay a leave notification for another
// node's session. The relayed ConnID then carries the peer's lease ID and can collide with one of the peer's own sessions.
type memberKey struct {
	conn   wire.ConnID
	client wire.ClientID
}

func (m *Member) key() memberKey { return memberKey{m.info.Conn, m.info.Client} }

// NewMember returns a member to pass to Host.Add. The member retains info and updates it each time the session opens on a
// tunnel.
func (o *Owner) NewMember(info *tunnel.Session, c Client) *Member {
	m := &Member{info: info, client: c, serial: o.lastMember.Add(1)}
	m.toBackend.Start(info.Next)
	return m
}

// Add adds m to the room, and announces m to the backend as soon as possible. If a node has opened the same session twice,
// the newer member replaces the older one.
func (h *Host) Add(m *Member) {
	if m.host = h; !h.backend.Native {
		m.trackSender()
	}
	h.owner.Accounts.AddSession(h.backend.Process, m.info)
	first, duplicate := len(h.members) == 0, h.members[m.key()]
	if duplicate != nil && duplicate.serial > m.serial {
		m.closeSuperseded()
		return
	}
	h.members[m.key()] = m
	switch {
	case h.tunnel == nil || h.load != nil || h.move != nil:
	case first && !h.backend.Native:
		h.startLoad(m)
	default:
		m.open(true)
	}
	if duplicate != nil {
		duplicate.closeSuperseded()
	}
}

// closeSuperseded removes m after a newer member has replaced it. It queues no leave notification, because the session
// continues with the newer member.
func (m *Member) closeSuperseded() {
	if m.state != memberOpen {
		m.Discard()
	}
	m.Kick(wire.CodeGoingAway, wire.CodeGoingAway.Reason())
}

// open opens the member's session on the host's tunnel. Callers pass false for sendFrame if a legacy backend has already
// been sent a SUBSCRIBE for the user.
func (m *Member) open(sendFrame bool) {
	h := m.host
	if m.announced {
		m.info.Resumed = true
		m.reportLosses()
		if m.state == memberClosed { // the client could not resend its lost messages and was disconnected
			return
		}
	}
	m.announced, m.state = true, memberLoading
	m.info.Gen, m.info.Next = h.tunnel.Gen, m.toBackend.Next()
	if h.backend.Native {
		m.info.Channel = h.tunnel.channels.Add(m)
		if m.info.Resumed {
			m.toBackend.Suspect(h.owner.rooms.Crashes.LastSuspect(h.room.App, m.info))
			m.turn = nil
		}
	}
	if h.load == nil || !m.info.Resumed { // a backend that takes over a room drops messages until it has loaded the room
		m.resume()
	}
	if sendFrame {
		if lease, ok := h.tunnel.env.Table.Lease(m.info.Conn.Node); ok {
			m.info.Region = lease.Region
		}
		h.sendHandover()
		h.noteFrame()
		h.downlink.Open(m.info)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// reportLosses handles messages that the previous tunnel may have lost. With a legacy backend, the client is notified of a
// gap. A native backend reports gaps itself, so the client is only asked to resend unacknowledged messages.
func (m *Member) reportLosses() {
	if !m.host.backend.Native {
		m.client.Gap()
	} else if d := m.toBackend.Retry(); d.Action == delivery.Resend {
		m.client.ResendToBackend(d.From)
	}
}

func (m *Member) resume() {
	m.state = memberOpen
	m.client.Resume()
}

func (m *Member) pause() {
	h := m.host
	if h.backend.Native && m.state == memberOpen {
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
func (m *Member) Kick(code wire.Code, reason string) {
	m.Close(code)
	m.client.Kick(code, reason)
}

// Close implements room.Channel.
func (m *Member) Close(code wire.Code) {
	h, wasOpen := m.host, m.state == memberOpen
	defer h.owner.env.Recover(nil) // a panic here must not close the room's other members
	switch accounts, p := &h.owner.Accounts, h.backend.Process; {
	case !m.remove():
	case p.Native && !m.announced && !m.info.Resumed: // the backend never saw the session
	case !wasOpen && code == wire.CodeAbnormal: // the backend ends the session if the client does not resume it
	case !wasOpen || h.load != nil || h.tunnel.syncing.Load():
		accounts.LeaveLater(h.room, p, m.info)
	case accounts.Leave(p, m.info, h.tunnel.Attachment):
		h.noteFrame()
		h.downlink.Close(m.info, m.toBackend.Next(), code)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// Discard implements room.Channel.
func (m *Member) Discard() {
	if m.remove() {
		m.host.owner.Accounts.Forget(m.host.backend.Process, m.info)
	}
}

// remove takes the member out of its host. It returns false if the member was already closed.
func (m *Member) remove() bool {
	h := m.host
	if m.state == memberClosed {
		return false
	}
	if h.backend.Native && m.state == memberOpen {
		h.tunnel.channels.Remove(m.info.Channel)
		m.noteDeparture()
	}
	if h.members[m.key()] == m {
		delete(h.members, m.key())
	}
	if m.sender != nil {
		m.releaseSender()
	}
	m.state = memberClosed
	return true
}
