package udpport

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/panics"
)

const (
	// idSize is the size of a connection ID in bytes, in both plain and DTLS mode.
	idSize = 8
	// closeTimeout limits how long a stopping listener's last writes may block on a full socket buffer.
	closeTimeout = time.Second
)

// listener serves the clients of one UDP socket, and finds the connection or handshake for each packet by its ID or address. The goroutine
// that reads the socket handles the packets of established connections itself.
type listener struct {
	*Port
	socket   net.PacketConn
	batches  batchConn
	out      *outbox
	key      [32]byte // authenticates the connection IDs of plain clients
	handlers sync.WaitGroup

	unflushed []Flusher // owned by the reader

	mu         sync.Mutex
	byID       map[uint64]*Stream
	byAddr     map[netip.AddrPort]*Stream     // DTLS only
	handshakes map[netip.AddrPort]chan []byte // the packets for each unfinished handshake
	streams    map[*Stream]struct{}           // nil once the listener has stopped
}

func newListener(p *Port, socket net.PacketConn) *listener {
	batches := newBatchConn(socket)
	l := &listener{
		Port: p, socket: socket, batches: batches, out: newOutbox(batches),
		byID: make(map[uint64]*Stream), byAddr: make(map[netip.AddrPort]*Stream),
		handshakes: make(map[netip.AddrPort]chan []byte), streams: make(map[*Stream]struct{}),
	}
	_, _ = rand.Read(l.key[:])
	return l
}

// run reads packets in batches, dispatches each one, and flushes all resulting output after each batch. When ctx is done or the socket
// fails, it closes the connections, waits for the handlers, and returns the read error.
func (l *listener) run(ctx context.Context) error {
	defer l.handlers.Wait()
	defer l.closeStreams()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() {
		// Interrupt the read with a deadline, and leave the socket open, so that closeStreams can still write to the clients.
		_ = l.socket.SetReadDeadline(time.Now())
		_ = l.socket.SetWriteDeadline(time.Now().Add(closeTimeout))
	})

	packets := newBatch(readBufferSize)
	for i := range packets {
		packets[i].OOB = make([]byte, controlSize)
	}
	var sources sourceCache
	for {
		n, err := l.batches.ReadBatch(packets, 0)
		if err != nil {
			return err
		}
		for i := range packets[:n] {
			p := &packets[i]
			if client, ok := p.Addr.(*net.UDPAddr); ok {
				from := &returnAddr{client, sources.sourceFor(p.OOB[:p.NN])}
				l.handlePacket(ctx, from, p.Buffers[0][:p.N])
			}
		}

		for _, f := range l.unflushed {
			l.flush(f)
		}
		clear(l.unflushed)
		l.unflushed = l.unflushed[:0]
		l.out.flush()
	}
}

// handlePacket passes a packet to the handler for the port's mode, plain or DTLS, which finds or starts its connection. It recovers from a
// panic, and does not retain b.
func (l *listener) handlePacket(ctx context.Context, from *returnAddr, b []byte) {
	defer panics.RecoverAndClose(io.NopCloser(nil), l.deps.OnPanic) // a panic drops the packet, and the listener stays open
	if l.cfg.Plain {
		l.handlePlain(ctx, from, b)
	} else {
		l.handleDTLS(ctx, from, b)
	}
}

// deliver passes a datagram to s. If the stream's handler returns a Flusher, deliver adds that once to those to flush after this batch.
func (l *listener) deliver(s *Stream, datagram []byte) {
	if f := s.handleDatagram(datagram); f != nil && !slices.Contains(l.unflushed, f) {
		l.unflushed = append(l.unflushed, f)
	}
}

func (l *listener) flush(f Flusher) {
	defer panics.RecoverAndClose(io.NopCloser(nil), l.deps.OnPanic)
	f.Flush()
}

// register adds s to the listener's streams, and routes the packets with the given ID or from the given address to it. Either may be zero.
// It returns false if the ID is taken, or if the listener has stopped.
func (l *listener) register(s *Stream, id uint64, addr netip.AddrPort) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams == nil || l.byID[id] != nil {
		return false
	}
	l.streams[s] = struct{}{}
	if id != 0 {
		l.byID[id] = s
	}
	if addr.IsValid() {
		l.byAddr[addr] = s
	}
	return true
}

// move changes the entry of s in the listener's index by address, from the client's old address to its new one. If another connection
// already has the new address, that one keeps the entry, and packets reach s only by their connection ID.
func (l *listener) move(s *Stream, from, to netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byAddr[from] == s {
		delete(l.byAddr, from)
	}
	if l.byAddr[to] == nil {
		l.byAddr[to] = s
	}
}

func (l *listener) unregister(s *Stream, id uint64, addr netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.streams, s)
	if l.byID[id] == s {
		delete(l.byID, id)
	}
	if l.byAddr[addr] == s {
		delete(l.byAddr, addr)
	}
}

func (l *listener) closeStreams() {
	l.mu.Lock()
	streams := l.streams
	l.streams = nil
	l.mu.Unlock()
	for s := range streams {
		_ = s.Close()
	}
}
