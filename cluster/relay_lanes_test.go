package cluster_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"
)

// lane dials a connection beside main, and checks that it echoes.
func (c *relayCluster) lane(from, to string, main net.Conn) (net.Conn, error) {
	conn, err := c.Node(from).Get().Links.DialBeside(c.t.Context(), c.lease(to), main)
	if err != nil {
		return nil, err
	}
	c.t.Cleanup(func() { _ = conn.Close() })
	if _, err := conn.Write([]byte{1}); err != nil {
		return nil, err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return conn, err
}

// Proves rule distance.10.
func TestLaneTakesOnlyThePathOfItsMainLane(t *testing.T) {
	runRelayTest(t, 3, func(t *testing.T, c *relayCluster) {
		direct, _ := c.link("n2", "n3")
		if _, err := c.lane("n2", "n3", direct); err != nil {
			t.Fatal(err)
		}
		c.block("n2", "n3", errors.New("refused"))
		if _, err := c.lane("n2", "n3", direct); err == nil {
			t.Error("a lane beside a direct connection has used a relay")
		}

		c.block("n2", "n3", nil)
		relayed, _ := c.link("n2", "n3")
		began := time.Now()
		lane, err := c.lane("n2", "n3", relayed)
		if took := time.Since(began); err != nil || took > 400*time.Millisecond {
			t.Fatalf("a lane beside a relayed connection: %v after %v, want no wait for the direct path", err, took)
		}
		c.mu.Lock()
		clear(c.blocked)
		c.mu.Unlock()
		if !closedWithin(relayed, 8*time.Second) || closedWithin(lane, 50*time.Millisecond) {
			t.Error("the main lane must return to the direct path first, while the other lane still works")
		}
		if !closedWithin(lane, time.Second) {
			t.Error("the relayed lane stayed open after the cut")
		}
	})
}
