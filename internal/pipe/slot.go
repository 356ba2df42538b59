package pipe

import "github.com/trunkline-edge/trunkline/internal/admission"

// TakeSlot waits for one of the slots, on behalf of the goroutine that reads the connection. That goroutine gives the slot up during
// each read, so a client that stalls holds none.
func (c *Conn) TakeSlot(slots *admission.Slots) {
	c.slots = slots
	c.slot = slots.Take()
}

// ReleaseSlot ends TakeSlot, and reports whether the connection had a slot. Only the goroutine that reads the connection may call it.
func (c *Conn) ReleaseSlot() (held bool) {
	if c.slot == 0 {
		return false
	}
	c.slots.Release(c.slot)
	c.slot = 0
	return true
}

// retakeSlot follows a read for which the slot was released. After a failed one, the connection only has to close.
func (c *Conn) retakeSlot(readErr *error) {
	if *readErr == nil {
		c.TakeSlot(c.slots)
	}
}
