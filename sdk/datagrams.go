package sdk

import "github.com/trunkline-edge/trunkline/wire"

// datagramTransport is implemented by transports that can also send frames as datagrams.
type datagramTransport interface {
	// sendDatagram queues a frame without blocking. It returns false if the frame is too large.
	sendDatagram(f *wire.Frame) bool
	// receiveDatagram blocks until a datagram arrives or the connection closes.
	receiveDatagram() ([]byte, error)
}

// readDatagrams delivers incoming datagrams until the connection closes.
func (c *Client) readDatagrams(t datagramTransport) {
	for {
		b, err := t.receiveDatagram()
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
