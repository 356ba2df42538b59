package sdk

import (
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// readDatagrams delivers incoming datagrams until the connection closes.
func (c *Client) readDatagrams(t dial.Datagrams) {
	for {
		b, err := t.ReceiveDatagram()
		if err != nil {
			return
		}
		var f wire.Frame
		n, err := f.DecodeFirst(b)
		if err == nil && n == len(b) && f.Type == wire.Data && f.Flags == wire.Unreliable {
			c.deliverUnreliable(&f)
		}
	}
}

// deliverUnreliable passes f to OnMessage, unless a newer unreliable message has already been delivered.
func (c *Client) deliverUnreliable(f *wire.Frame) {
	c.callbackMu.Lock()
	defer c.callbackMu.Unlock()
	if f.Seq > c.lastUnreliable {
		c.lastUnreliable = f.Seq
		c.deliverLocked(f.Payload)
	}
}

func (c *Client) deliverLocked(data []byte) {
	if c.cfg.OnMessage != nil {
		c.cfg.OnMessage(data)
	}
}
