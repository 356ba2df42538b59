package client

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 13.2: They do not wait in the kernel either.
func TestUnreliableMessagesAreDroppedWhileTheKernelHasAQueue(t *testing.T) {
	w := newFixture(t)
	nc := w.DialRaw(w.TCP)
	connect := wire.ConnectBody{App: testApp, Client: wire.ClientID{1}, Next: 1, Room: []byte("abc"), Token: []byte(goodToken)}
	if _, err := nc.Write(connectFrame(0, connect)); err != nil {
		t.Fatal(err)
	}
	c := w.awaitSession().Out.(*client)
	deadline := time.Now().Add(time.Minute)
	for w.Metric("client_dropped_total") == 0 { // the client does not read
		if time.Now().After(deadline) || c.Queued() > unreliableDropThreshold/2 {
			t.Fatalf("nothing was dropped behind %d bytes in the kernel", c.pc.Unsent())
		}
		size := 10_000
		if c.pc.Unsent() >= 32<<10 {
			size = 10
			time.Sleep(5 * time.Millisecond)
		}
		c.Deliver(make([]byte, size), true)
		c.Flush()
	}
}
