package client

import (
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// ackClient is a native client of a server with a fake clock.
type ackClient struct {
	*nativeClient
	nc      net.Conn
	session *fakeSession
	seq     uint64
}

func joinWithFeatures(t *testing.T, features wire.Features) *ackClient {
	w := newFixture(t)
	nc := w.DialRaw(w.TCP)
	hello := wire.OurHello()
	hello.Features |= features
	connect := connectFrame(0, wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)})
	_, err := nc.Write(append(wire.AppendHello(nil, hello), connect[wire.HelloSize:]...))
	testenv.Check(t, err)
	c := &ackClient{nativeClient: &nativeClient{t: t, r: nc}, nc: nc}
	c.readHello()
	c.readFrame()
	c.session = w.awaitSession()
	return c
}

func (c *ackClient) write(f wire.Frame) {
	_, err := c.nc.Write(wire.AppendFrame(nil, &f))
	testenv.Check(c.t, err)
}

func (c *ackClient) send(size int) {
	c.seq++
	c.write(wire.Frame{Type: wire.Data, Seq: c.seq, Payload: make([]byte, size)})
	c.session.NextMessage(c.t)
}

// acknowledge does what the router does with the backend's acknowledgement of the last message.
func (c *ackClient) acknowledge() {
	if c.session.Out.Acked(c.seq) {
		c.session.Out.Flush()
	}
}

// awaitAck returns how long the acknowledgement of the last message has taken.
func (c *ackClient) awaitAck() time.Duration {
	c.t.Helper()
	start := time.Now()
	for {
		if f := c.readFrame(); f.Type == wire.Ack && f.Seq == c.seq {
			return time.Since(start)
		}
	}
}

// Rule untrusted.4: An acknowledgement waits at most 50 ms, and not if its client needs it.
func TestAcknowledgementWaitsOnlyIfNobodyNeedsIt(t *testing.T) {
	nothing := func(*ackClient) {}
	for name, tc := range map[string]struct {
		features      wire.Features
		before, after func(*ackClient)
		want          time.Duration
	}{
		"nothing follows":   {wire.FeatureLateAcks, nothing, nothing, 50 * time.Millisecond},
		"a released client": {0, nothing, nothing, 0},
		"a message follows": {wire.FeatureLateAcks, nothing, func(c *ackClient) {
			c.session.Out.Deliver([]byte("tick"), false)
			c.session.Out.Flush()
		}, 0},
		"a close follows": {wire.FeatureLateAcks, nothing, func(c *ackClient) { c.session.Out.Close(wire.CodeNormal, "") }, 0},
		"16 KiB":          {wire.FeatureLateAcks, func(c *ackClient) { c.send(8 << 10); c.send(8 << 10) }, nothing, 0},
		"many small messages": {wire.FeatureLateAcks, func(c *ackClient) {
			for range 256 {
				c.send(1)
			}
		}, nothing, 0},
		"the client has asked": {wire.FeatureLateAcks, func(c *ackClient) {
			c.write(wire.Frame{Type: wire.Heartbeat, Index: c.seq})
			c.readFrame()
		}, nothing, 0},
		"the client asks later": {wire.FeatureLateAcks, nothing, func(c *ackClient) { c.write(wire.Frame{Type: wire.Heartbeat, Index: c.seq}) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				c := joinWithFeatures(t, tc.features)
				c.send(10)
				tc.before(c)
				c.acknowledge()
				tc.after(c)
				if took := c.awaitAck(); took != tc.want {
					t.Errorf("the acknowledgement took %v, want %v", took, tc.want)
				}
			})
		})
	}
}

// The client is still queued for its first acknowledgement when the second arrives.
func TestEachAcknowledgementGetsItsOwnTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := joinWithFeatures(t, wire.FeatureLateAcks)
		for range 3 {
			c.send(10)
			c.acknowledge()
			time.Sleep(25 * time.Millisecond)
			c.session.Out.Flush()
			c.awaitAck()
			c.send(10)
			c.acknowledge()
			if took := c.awaitAck(); took < 40*time.Millisecond || took > 50*time.Millisecond {
				t.Errorf("the acknowledgement took %v", took)
			}
		}
	})
}
