package udpport

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/dtls/v4/pkg/protocol/recordlayer"

	"github.com/trunkline-edge/trunkline/internal/base/panics"
)

// These are the offsets of the epoch and of the connection ID in a DTLS record. A record begins with type u8, version u16, epoch u16 and
// number u48, and the connection ID follows, if there is one.
const (
	epochOffset = 3
	idOffset    = 11
)

// handleDTLS passes a packet to the connection with its ID, or else to the connection with its address. Without either, the packet goes to
// handleHandshake, which continues or starts a handshake with its sender.
func (l *listener) handleDTLS(ctx context.Context, from *returnAddr, b []byte) {
	var s *Stream
	l.mu.Lock()
	if len(b) >= idOffset+idSize && protocol.ContentType(b[0]) == protocol.ContentTypeConnectionID {
		s = l.byID[binary.BigEndian.Uint64(b[idOffset:])]
	}
	if s == nil {
		s = l.byAddr[from.AddrPort()]
	}
	l.mu.Unlock()

	if s != nil {
		s.conn.(*secureConn).handlePacket(from, b)
	} else {
		l.handleHandshake(ctx, from, b)
	}
}

// splitRecords returns the DTLS records of a packet, up to the first malformed one.
func splitRecords(packet []byte) [][]byte {
	records, _ := recordlayer.UnpackDatagram(packet, recordlayer.UnpackDatagramConfig{TargetVersion: protocol.Version1_2, CIDLength: idSize})
	return records
}

func isEncrypted(record []byte) bool { return binary.BigEndian.Uint16(record[epochOffset:]) > 0 }

// secureConn is the datagramConn of a client that has finished its DTLS handshake. It encrypts and decrypts that client's datagrams.
type secureConn struct {
	l      *listener
	stream *Stream
	id     uint64 // the connection ID, which the client need not use
	shares bool   // the client accepts several records in one packet

	mu      sync.Mutex // locked after the stream's lock, and before the listener's
	dtls    *dtls.DetachedConn
	addr    *returnAddr
	repeats int // how often the library has repeated the handshake's last flight
	ended   bool
}

// handlePacket decrypts a packet's records and delivers their datagrams to the stream, which it closes if a record ends the connection. It
// drops unencrypted records, because anyone can forge them, and the library would buffer and answer forged handshake records. A client that
// has missed the last flight also repeats its encrypted Finished.
func (c *secureConn) handlePacket(from *returnAddr, packet []byte) {
	defer panics.RecoverAndClose(c.stream, c.stream.onPanic)
	for _, record := range splitRecords(packet) {
		if !isEncrypted(record) {
			continue
		}
		datagram, ended := c.handleRecord(from, record)
		if ended {
			c.stream.closeWithError(io.EOF)
			return
		}
		if len(datagram) > 0 {
			c.l.deliver(c.stream, datagram)
		}
	}
}

// handleRecord passes one DTLS record to the library, and returns the decrypted datagram, if there is one. It also reports whether the
// connection must end, after an error or after the library has repeated its last flight maxHandshakeRecords times.
//
// The library buffers up to 2 MB of encrypted handshake records, and a connection ID hides their type from the port. But the library
// answers each such record by repeating its last flight, so a limit on those repeats bounds the buffer.
func (c *secureConn) handleRecord(from *returnAddr, record []byte) (datagram []byte, ended bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.dtls.HandleDatagram(record, from)
	datagram = c.drainLocked()
	return datagram, err != nil || c.repeats >= maxHandshakeRecords
}

// drainLocked handles all pending events of the DTLS library, and returns the last datagram that it has decrypted, if any. It queues the
// packets to be sent, counts the repeats of the handshake's last flight, and marks the connection as ended if the library has closed it.
func (c *secureConn) drainLocked() (datagram []byte) {
	for !c.ended {
		switch e := c.dtls.NextEvent(); e.Kind {
		case dtls.DetachedNoEvent:
			return datagram
		case dtls.DetachedApplicationData:
			datagram = e.Data
		case dtls.DetachedClosed:
			c.ended = true
		case dtls.DetachedWriteDatagrams:
			if protocol.ContentType(e.Datagrams[0][0]) == protocol.ContentTypeChangeCipherSpec {
				c.repeats++
			}
			for _, packet := range e.Datagrams {
				c.l.out.add(e.Addr.(*returnAddr), packet)
			}
		}
	}
	return datagram
}

func (c *secureConn) queue(datagram []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.dtls.Write(datagram); err != nil {
		return
	}

	e := c.dtls.NextEvent() // all earlier events are drained, so this one has the record
	if e.Kind != dtls.DetachedWriteDatagrams {
		return
	}

	// If the DTLS library sends this record to a new address, register the connection under that address. The library has no other way to
	// show that the client has moved.
	if to := e.Addr.(*returnAddr); to != c.addr {
		c.l.move(c.stream, c.addr.AddrPort(), to.AddrPort())
		c.addr = to
	}

	if c.shares {
		c.l.out.addRecord(c.addr, e.Datagrams[0])
	} else {
		c.l.out.add(c.addr, e.Datagrams[0])
	}
	c.drainLocked() // the library reuses its event queue only after reporting that the queue is empty
}

func (c *secureConn) flush() { c.l.out.flush() }

func (c *secureConn) close() {
	defer c.flush()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.l.unregister(c.stream, c.id, c.addr.AddrPort())
	_ = c.dtls.Close()
	c.drainLocked()
}

func (c *secureConn) LocalAddr() net.Addr { return c.l.socket.LocalAddr() }

func (c *secureConn) RemoteAddr() net.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addr.UDPAddr
}
