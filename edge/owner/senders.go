package owner

import (
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file drops the messages that an SDK client resends after a reconnect, if a legacy backend already has them. A native
// backend detects such duplicates itself.

const (
	// maxSenders limits the clients that the node remembers for one legacy backend.
	maxSenders = 100_000
	// senderTTL is how long the node remembers a client after its last session has ended.
	senderTTL = time.Minute
	// whileConnected exceeds the duration of any session.
	whileConnected = 10 * 365 * 24 * time.Hour
)

type senderKey struct {
	room   wire.RoomID
	user   string
	client wire.ClientID
}

// sender is a client of a legacy backend, across its sessions. The room's lock guards the fields.
type sender struct {
	forwarded uint64 // sequence number of the last message that was written to a tunnel
	sessions  int
}

func (m *Member) senderKey() senderKey { return senderKey{m.info.Room, m.info.User, m.info.Client} }

// trackSender links the member to the earlier sessions of its client.
func (m *Member) trackSender() {
	senders, key := &m.host.backend.senders, m.senderKey()
	if m.sender = senders.Take(key); m.sender == nil || !m.info.Resumed {
		m.sender = new(sender)
	}
	m.sender.sessions++
	senders.Add(key, m.sender, whileConnected)
}

// releaseSender starts senderTTL after the client's last session.
func (m *Member) releaseSender() {
	senders, key := &m.host.backend.senders, m.senderKey()
	m.sender.sessions--
	if current, _ := senders.Get(key); current == m.sender && m.sender.sessions == 0 {
		if senders.Take(key); m.sender.forwarded > 0 {
			senders.Add(key, m.sender, senderTTL)
		}
	}
}

// isDuplicate records message seq, and reports whether it was forwarded before. A nil sender has no duplicates.
func (s *sender) isDuplicate(seq uint64) bool {
	if s == nil {
		return false
	}
	duplicate := seq <= s.forwarded
	s.forwarded = max(s.forwarded, seq)
	return duplicate
}
