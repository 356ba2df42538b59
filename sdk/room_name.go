package sdk

import (
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

// roomName has the name under which a room runs. It is safe for concurrent use, and takes no other lock.
type roomName struct {
	mu      sync.Mutex
	text    string // empty if only the ID is known
	settled bool   // the room has its handlers, so only its worker may still give it a name
}

// nameOf returns what a caller or the store has named, or "" if that is only the room's ID. Older nodes and SDKs pass the ID as a name.
func nameOf(id wire.RoomID, text string) string {
	if text == id.String() {
		return ""
	}
	return text
}

func (n *roomName) get() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.text
}

// offer keeps the first name that a caller brings before the room has its handlers.
func (n *roomName) offer(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.settled && n.text == "" {
		n.text = name
	}
}

// settle replaces the offered name.
func (n *roomName) settle(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.text = name
	n.settled = true
}
