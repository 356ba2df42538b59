package client

import (
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file carries a native client's unreliable messages as datagrams, beside the stream of QUIC, WebTransport or UDP.

func (n *native) sendDatagram(payload []byte) bool {
	if n.writeDatagram == nil || len(payload) > wire.MaxDatagram {
		return false
	}

	f := n.nextDataFrame(true)
	f.Payload = payload
	b := wire.AppendFrame(memory.TakeBuffer(2*wire.MaxDatagram), &f)
	defer memory.ReturnBuffer(b)
	if len(b) > wire.MaxDatagram {
		return false
	}
	n.writeDatagram(b)
	return true
}

// receiveDatagram queues for the backend the message of a client's datagram, which must have exactly one unreliable Data frame, and returns
// what the caller must flush. It drops a datagram that is invalid, out of order or over the rate limit, and then returns nil and leaves the
// connection open.
func (n *native) receiveDatagram(datagram []byte) entrance.Flusher {
	c := n.c
	defer c.closeOnPanic()

	var f wire.Frame
	size, err := f.DecodeFirst(datagram)
	if err != nil || size == 0 || size != len(datagram) {
		return nil
	}
	if f.Type != wire.Data || f.Flags != wire.Unreliable || f.Channel != 0 || len(f.Payload) > int(c.maxMessage) || c.closed.Load() != nil {
		return nil
	}

	isNewest := n.acceptUnreliableSeq(f.Seq)
	if !isNewest {
		return nil
	}
	c.live.noteDatagram()

	if c.rateLimited {
		allowed := n.datagramThrottle.AllowDatagram(c.srv.cfg.rates(), time.Now(), len(datagram))
		if !allowed {
			c.srv.counters.Throttled.Add(1)
			return nil
		}
	}
	return c.session.QueueDatagram(f.Payload)
}

// acceptUnreliableSeq records seq as the newest unreliable message, schedules a measurement of the round trip, and returns true. For a
// duplicate or a late message, it counts a drop and returns false. Unreliable messages share one sequence, whether they arrive as datagrams
// or on the stream.
func (n *native) acceptUnreliableSeq(seq uint64) bool {
	for {
		last := n.receivedUnreliable.Load()
		if seq <= last {
			n.c.srv.counters.DroppedLate.Add(1)
			return false
		}
		recorded := n.receivedUnreliable.CompareAndSwap(last, seq)
		if recorded {
			n.c.measureSoon()
			return true
		}
	}
}

// delayDatagrams routes the client's datagrams in both directions through the simulated last mile, if there is one. It returns the function
// that receives the client's datagrams. For unreliable messages that travel on the stream, read.go and write.go simulate the loss instead.
func (n *native) delayDatagrams() (receive func(datagram []byte) entrance.Flusher) {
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
		backend := n.receiveDatagram(datagram)
		if backend != nil {
			backend.Flush()
		}
	})
	return func(datagram []byte) entrance.Flusher {
		if !simulated.IsActive() {
			return n.receiveDatagram(datagram)
		}
		receiveLater(datagram)
		return nil
	}
}
