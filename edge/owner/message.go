package owner

import (
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file forwards messages between members and tunnels without allocating per message.

// An Audience represents a room's members on one peer, so that each message is sent to that peer only once. Callers hold the
// room's lock.
type Audience interface {
	// ToUser queues a message for a user, and reports whether the user has a session in the audience.
	ToUser(b *room.Batch, user, payload []byte) bool
	// ToAll queues a broadcast and returns the number of recipients. If except is not nil, that client is skipped.
	ToAll(b *room.Batch, except Client, payload []byte, unreliable bool) int
	// Evict is called when the host has ended. The audience must close or discard its members.
	Evict()
	// Drain makes the peer hold its clients' messages. The channel is closed once the peer's last message has been forwarded.
	Drain() <-chan struct{}
	// Resume cancels Drain.
	Resume()
}

// Downlink implements room.Channel.
func (m *HostedSession) Downlink() *room.Downlink {
	if m.state != memberOpen || m.onProbation || m.host.move != nil && m.host.move.saving && !m.info.Kind.ContinuesUpload(m.toBackend.Next()) {
		return nil
	}
	return m.host.downlink
}

// ShouldDrop reports whether the caller must drop message seq, either because the member is closed or because the client
// will resend the message.
func (m *HostedSession) ShouldDrop(seq uint64) bool {
	return m.state == memberClosed || m.state == memberOpen && m.toBackend.Offer(seq) == delivery.Skip
}

// Send implements room.Channel.
func (m *HostedSession) Send(seq uint64, payload []byte, unreliable bool) {
	if !unreliable {
		if m.toBackend.Sent(seq); m.filter != nil && m.filter.IsDuplicate(seq) {
			return
		}
	}
	if m.info.Kind.IsRequest() {
		m.toBackend.Acked(seq) // the body is never resent, so it never counts as in flight in a crash
	}
	m.host.driver.Sending()
	m.host.downlink.Data(m.info, seq, payload, unreliable)
}

// Ack implements room.Channel.
func (m *HostedSession) Ack(seq uint64) {
	if h := m.host; m.state == memberOpen {
		h.downlink.Ack(m.info, seq)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// Repeat implements room.Channel. Without a tunnel it does nothing, because the next channel starts with the backend's count.
func (m *HostedSession) Repeat(first uint64) {
	if h := m.host; m.state == memberOpen {
		h.downlink.Repeat(m.info, first)
		h.room.FlushLater(h.downlink.Conn)
	}
}

// Acked forwards the backend's acknowledgement to a client.
func (t *Tunnel) Acked(channel uint32, seq uint64) {
	m := t.channels.Get(channel)
	if m == nil {
		return
	}
	if m.info.Kind == tunnel.StreamedRequest { // the acknowledgement only opens the body's window
		m.client.Acked(&t.batch, seq)
		return
	}
	if action, isNew := m.toBackend.Acked(seq); action == delivery.Send {
		if isNew {
			m.isolation.End()
		}
		m.client.Acked(&t.batch, seq)
	}
}

// ToSession forwards a message to one session.
func (t *Tunnel) ToSession(channel uint32, _ uint64, payload []byte, unreliable bool) {
	m := t.channels.Get(channel)
	if m == nil {
		t.env.Stats.DroppedNoSession.Add(1)
		return
	}
	m.host.confirmRow()
	if m.info.Kind.IsRequest() && !unreliable {
		m.response.observe(payload)
	}
	m.client.Deliver(&t.batch, payload, unreliable)
	t.batch.RecordDelivery(payload, 1)
}

// ToUser forwards a message to all sessions of a user.
func (t *Tunnel) ToUser(id wire.RoomID, epoch wire.Epoch, user, payload []byte) {
	h := t.lockHost(id, epoch)
	if h == nil {
		return
	}
	defer h.room.Unlock()
	found := false
	for _, a := range h.audiences {
		found = a.ToUser(&t.batch, user, payload) || found
	}
	if h.local {
		found = h.room.ToUser(&t.batch, user, payload) || found
	}
	h.driver.Heard(found)
	if !found {
		t.env.Stats.DroppedNoSession.Add(1)
		return
	}
	t.batch.RecordDelivery(payload, 1)
}

// ToAll forwards a broadcast to the room's sessions on all nodes. Peers get the message first, so that all nodes write to
// their clients in parallel.
func (t *Tunnel) ToAll(id wire.RoomID, epoch wire.Epoch, except uint32, payload []byte, unreliable bool) {
	h := t.lockHost(id, epoch)
	if h == nil {
		return
	}
	defer h.room.Unlock()
	var excluded Client
	if except != 0 && len(h.audiences) > 0 {
		if m := t.channels.Get(except); m != nil {
			excluded = m.client
		}
	}
	n := 0
	for _, a := range h.audiences {
		n += a.ToAll(&t.batch, excluded, payload, unreliable)
	}
	if h.local {
		n += h.room.ToAll(&t.batch, except, payload, unreliable)
	}
	t.env.Stats.Broadcasts.Add(1)
	t.batch.RecordDelivery(payload, n)
}

// Flush writes the queued messages and acknowledgements to clients and peers.
func (t *Tunnel) Flush() { t.batch.Flush() }

// lockHost returns the host that a frame addresses, with its room locked. It returns nil if the caller must drop the frame.
func (t *Tunnel) lockHost(id wire.RoomID, epoch wire.Epoch) *HostedRoom {
	h := t.lastHost
	if h == nil || h.room.ID != id || h.ended.Load() {
		h = t.backend.host(id)
		t.lastHost = h
	}
	if h == nil {
		t.dropStrayFrame(id, epoch)
		return nil
	}
	if t.backend.Epochs && epoch != h.epoch {
		t.env.Stats.DroppedStaleEpoch.Add(1)
		return nil
	}
	h.confirmRow()
	h.room.Lock()
	if h.tunnel != t {
		h.room.Unlock()
		t.env.Stats.DroppedNoSession.Add(1)
		return nil
	}
	return h
}

func (b *backend) host(id wire.RoomID) *HostedRoom {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hosts[id]
}

// confirmRow records in the table that the backend has the room, if the row is still tentative. It does not require the
// room's lock.
func (h *HostedRoom) confirmRow() {
	if h.tentative.Load() && h.tentative.Swap(false) {
		h.owner.ConfirmRow(h.room.Key, h.epoch)
	}
}
