package udpport

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"net"
	"net/netip"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
)

// handlePlain passes an unencrypted packet to the connection with its ID, and creates that connection for the first data under a valid ID.
// If the ID is 0, it replies with a new connection ID instead. It drops a packet whose ID does not belong to the sender's address.
func (l *listener) handlePlain(ctx context.Context, from *returnAddr, b []byte) {
	if len(b) < idSize {
		return
	}
	if id := binary.BigEndian.Uint64(b); id == 0 {
		var nonce [4]byte
		_, _ = rand.Read(nonce[:])
		l.out.add(from, binary.BigEndian.AppendUint64(nil, l.connectionID(from, binary.BigEndian.Uint32(nonce[:]))))
	} else if s := l.findOrCreateStream(ctx, id, from, b[idSize:]); s != nil {
		l.deliver(s, b[idSize:])
	}
}

// connectionID returns the ID for a client without DTLS, which is valid only for addr. The ID holds the nonce and a MAC of the nonce and
// addr, so verification needs no per-client state.
func (l *listener) connectionID(addr net.Addr, nonce uint32) uint64 {
	mac := hmac.New(sha256.New, l.key[:])
	_ = binary.Write(mac, binary.BigEndian, nonce)
	_, _ = io.WriteString(mac, addr.String())
	return uint64(nonce)<<32 | uint64(binary.BigEndian.Uint32(mac.Sum(nil))) | 1
}

// findOrCreateStream returns the connection with the given ID, or nil if the ID does not belong to the sender's address. If there is no
// connection yet, it creates one and serves it in a new goroutine, provided that the datagram starts a stream, and otherwise returns nil.
func (l *listener) findOrCreateStream(ctx context.Context, id uint64, from *returnAddr, datagram []byte) *Stream {
	l.mu.Lock()
	s := l.byID[id]
	l.mu.Unlock()
	if s != nil && s.conn.(*plainConn).addr.AddrPort() == from.AddrPort() {
		return s
	}
	if s != nil || l.connectionID(from, uint32(id>>32)) != id || !startsStream(datagram) {
		return nil
	}

	c := &plainConn{l: l, id: id, addr: from}
	c.stream = l.newStream(c)
	if !l.register(c.stream, id, netip.AddrPort{}) {
		return nil
	}
	l.handlers.Go(func() { l.serveStream(ctx, c.stream) })
	return c.stream
}

// startsStream reports whether a datagram carries stream data at offset 0.
func startsStream(b []byte) bool {
	return len(b) > segmentHeaderSize && b[0] == kindStream && binary.BigEndian.Uint64(b[9:]) == 0
}

// plainConn is the datagramConn of a client without DTLS. It sends each datagram unencrypted, after the connection ID.
type plainConn struct {
	l      *listener
	stream *Stream
	id     uint64
	addr   *returnAddr
}

func (c *plainConn) queue(datagram []byte) {
	b := append(binary.BigEndian.AppendUint64(memory.TakeBuffer(idSize+len(datagram)), c.id), datagram...)
	c.l.out.add(c.addr, b)
	memory.ReturnBuffer(b)
}

func (c *plainConn) flush() { c.l.out.flush() }

func (c *plainConn) close() {
	c.l.unregister(c.stream, c.id, netip.AddrPort{})
	c.flush()
}

func (c *plainConn) LocalAddr() net.Addr  { return c.l.socket.LocalAddr() }
func (c *plainConn) RemoteAddr() net.Addr { return c.addr.UDPAddr }
