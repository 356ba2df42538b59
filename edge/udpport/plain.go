package udpport

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/panics"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// idSize is the size of a connection ID in bytes, in both plain and DTLS mode.
const idSize = 8

// plainListener accepts unencrypted clients. It runs one goroutine, which reads datagrams until the socket is closed.
type plainListener struct {
	net.PacketConn
	key     [32]byte // authenticates connection IDs
	accept  chan *plainConn
	done    chan struct{} // closed by Close
	once    sync.Once
	onPanic func(p any)

	mu    sync.Mutex
	conns map[uint64]*plainConn
}

func listenPlain(socket net.PacketConn, onPanic func(p any)) *plainListener {
	l := &plainListener{
		PacketConn: socket, onPanic: onPanic, accept: make(chan *plainConn), done: make(chan struct{}), conns: make(map[uint64]*plainConn),
	}
	_, _ = rand.Read(l.key[:])
	go l.readLoop()
	return l
}

func (l *plainListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accept:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close closes the socket and ends all connections.
func (l *plainListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return l.PacketConn.Close()
}

func (l *plainListener) Addr() net.Addr { return l.LocalAddr() }

func (l *plainListener) readLoop() {
	defer func() { _ = l.Close() }()
	b := make([]byte, readBufferSize)
	for {
		n, from, err := l.ReadFrom(b)
		if err != nil {
			return
		}
		if n >= idSize {
			l.handleDatagram(binary.BigEndian.Uint64(b), from, b[idSize:n])
		}
	}
}

// handleDatagram passes a datagram to its connection, or replies with a new connection ID if id is 0.
func (l *plainListener) handleDatagram(id uint64, from net.Addr, datagram []byte) {
	defer panics.RecoverAndClose(io.NopCloser(nil), l.onPanic) // a panic drops the datagram, and the listener stays open
	if id == 0 {
		var nonce [4]byte
		_, _ = rand.Read(nonce[:])
		_, _ = l.WriteTo(binary.BigEndian.AppendUint64(nil, l.connectionID(from, binary.BigEndian.Uint32(nonce[:]))), from)
	} else if c := l.findOrCreateConn(id, from, datagram); c != nil {
		chans.TrySend(c.in, append(pipe.TakeBuffer(len(datagram)), datagram...)) // drop the datagram if the queue is full
	}
}

// connectionID returns an ID that is valid only for addr. The ID holds the nonce and a MAC, so verification needs no
// per-client state.
func (l *plainListener) connectionID(addr net.Addr, nonce uint32) uint64 {
	mac := hmac.New(sha256.New, l.key[:])
	_ = binary.Write(mac, binary.BigEndian, nonce)
	_, _ = io.WriteString(mac, addr.String())
	return uint64(nonce)<<32 | uint64(binary.BigEndian.Uint32(mac.Sum(nil))) | 1
}

// findOrCreateConn returns the connection that a datagram belongs to, or nil. It creates the connection if the datagram
// starts a stream.
func (l *plainListener) findOrCreateConn(id uint64, from net.Addr, datagram []byte) *plainConn {
	l.mu.Lock()
	c := l.conns[id]
	l.mu.Unlock()
	if c != nil && c.addr.String() == from.String() {
		return c
	}
	if c != nil || l.connectionID(from, uint32(id>>32)) != id || !startsStream(datagram) {
		return nil
	}
	c = &plainConn{l: l, id: id, addr: from, in: make(chan []byte, receiveQueueSize), done: make(chan struct{})}
	l.mu.Lock()
	l.conns[id] = c
	l.mu.Unlock()
	select {
	case l.accept <- c:
	case <-l.done:
	}
	return c
}

// startsStream reports whether a datagram carries stream data at offset 0.
func startsStream(b []byte) bool {
	return len(b) > segmentHeaderSize && b[0] == kindStream && binary.BigEndian.Uint64(b[9:]) == 0
}

type plainConn struct {
	l    *plainListener
	id   uint64
	addr net.Addr
	in   chan []byte // received datagrams, in pooled buffers
	done chan struct{}
	once sync.Once
}

func (c *plainConn) Read(p []byte) (int, error) {
	select {
	case b := <-c.in:
		n := copy(p, b)
		pipe.ReturnBuffer(b)
		return n, nil
	case <-c.done:
	case <-c.l.done:
	}
	return 0, io.EOF
}

func (c *plainConn) Write(p []byte) (int, error) {
	b := append(binary.BigEndian.AppendUint64(pipe.TakeBuffer(idSize+len(p)), c.id), p...)
	defer pipe.ReturnBuffer(b)
	return c.l.WriteTo(b, c.addr)
}

func (c *plainConn) Close() error {
	c.once.Do(func() {
		close(c.done)
		c.l.mu.Lock()
		delete(c.l.conns, c.id)
		c.l.mu.Unlock()
	})
	return nil
}

func (c *plainConn) LocalAddr() net.Addr              { return c.l.LocalAddr() }
func (c *plainConn) RemoteAddr() net.Addr             { return c.addr }
func (c *plainConn) SetDeadline(time.Time) error      { return nil }
func (c *plainConn) SetReadDeadline(time.Time) error  { return nil }
func (c *plainConn) SetWriteDeadline(time.Time) error { return nil }
