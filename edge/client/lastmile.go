package client

import "github.com/trunkline-edge/trunkline/edge/entrance"

// This file puts clients behind the simulated network of 'trunkline dev'. Package pipe delays their streams. An unreliable message
// is lost here if it is a datagram, and in read.go and write.go if it travels in a stream.

// enterLastMile is called once the connection is known to be a client's, and so after its TLS handshake. It reports whether the
// connection has entered just now.
func (hs *handshake) enterLastMile() bool {
	network := hs.srv.deps.LastMile
	if network == nil || hs.pc.Simulated() != nil {
		return false
	}
	hs.pc.Simulate(network)
	_ = hs.pc.SetReadDeadline(hs.acceptedAt.Add(entrance.HandshakeTimeout))
	return true
}

// enterLastMileWithRequest also delays the first request, whose head had to be read to tell a client from a tunnel.
func (hs *handshake) enterLastMileWithRequest() {
	if !hs.enterLastMile() || !hs.pc.Simulated().IsActive() {
		return
	}
	if hs.pc.ReleaseSlot() {
		defer hs.pc.TakeSlot(hs.srv.deps.Slots)
	}
	hs.pc.Simulated().AwaitArrival()
}

// delayDatagrams sends the client's datagrams of both directions across the last mile, if there is one. It returns the function
// that takes those from the client.
func (n *native) delayDatagrams() (receive func(datagram []byte) Flusher) {
	simulated := n.c.pc.Simulated()
	if simulated == nil || n.writeDatagram == nil {
		return n.receiveDatagram
	}
	write := n.writeDatagram
	writeLater := simulated.DelayDatagrams(func(datagram []byte) {
		write(datagram)
		if n.flushDatagrams != nil {
			n.flushDatagrams()
		}
	})
	n.writeDatagram = func(datagram []byte) {
		if simulated.IsActive() {
			writeLater(datagram)
		} else {
			write(datagram)
		}
	}
	receiveLater := simulated.DelayDatagrams(func(datagram []byte) {
		if backend := n.receiveDatagram(datagram); backend != nil {
			backend.Flush()
		}
	})
	return func(datagram []byte) Flusher {
		if !simulated.IsActive() {
			return n.receiveDatagram(datagram)
		}
		receiveLater(datagram)
		return nil
	}
}
