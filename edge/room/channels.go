package room

import "sync"

// Channels maps the channel numbers of one tunnel or flow to values. It is safe for concurrent use.
type Channels[T any] struct {
	mu   sync.Mutex
	last uint32        // the latest number, without its suffix
	open map[uint32]*T // has no nil value
}

// Add stores v under an unused, nonzero channel number and returns the number. If v is nil, Add only allocates a number.
func (c *Channels[T]) Add(v *T) uint32 { return c.AddWithSuffix(v, 0, 0) }

// AddWithSuffix stores v under an unused, nonzero channel number whose lowest bits equal suffix, and returns the number. bits is the width
// of the suffix. If v is nil, it only allocates a number.
func (c *Channels[T]) AddWithSuffix(v *T, suffix uint32, bits int) (n uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for n == 0 || c.open[n] != nil {
		c.last++
		n = c.last<<bits | suffix
	}

	if c.open == nil {
		c.open = make(map[uint32]*T)
	}
	if v != nil {
		c.open[n] = v
	}
	return n
}

// Remove frees a channel number.
func (c *Channels[T]) Remove(n uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, n)
}

// Get returns the value stored under channel number n, or nil.
func (c *Channels[T]) Get(n uint32) *T {
	c.mu.Lock()
	v := c.open[n]
	c.mu.Unlock()
	return v
}
