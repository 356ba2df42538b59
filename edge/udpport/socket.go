package udpport

import (
	"errors"
	"net"
	"runtime"
	"sync"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"golang.org/x/net/ipv4"
)

const (
	// batchSize is the maximum number of packets in one system call.
	batchSize = 64
	// readBufferSize is the size of the buffer for one received packet, and exceeds that of any valid packet.
	readBufferSize = 2048
	// maxSharedPacket is the size up to which several DTLS records for one client share a packet. It fits the smallest MTU of IPv6.
	maxSharedPacket = 1200
	// kernelBufferSize is the size that the port requests for the socket's buffers, which all its clients share.
	kernelBufferSize = 4 << 20
	// errOversized is WSAEMSGSIZE, with which Windows reports a packet that exceeds the read buffer.
	errOversized = syscall.Errno(10040)
)

// batchConn reads or writes several UDP packets in one call. Each message has one buffer.
type batchConn interface {
	ReadBatch(packets []ipv4.Message, flags int) (int, error)
	WriteBatch(packets []ipv4.Message, flags int) (int, error)
}

// newBatchConn enlarges a UDP socket's kernel buffers, and wraps the socket as a batchConn. On Linux, that uses recvmmsg and sendmmsg and
// reports each packet's destination, and elsewhere it transfers one packet at a time. Despite its name, package ipv4 handles IPv6 too.
func newBatchConn(socket net.PacketConn) batchConn {
	udp, ok := socket.(*net.UDPConn)
	if ok {
		_ = udp.SetReadBuffer(kernelBufferSize) // best effort
		_ = udp.SetWriteBuffer(kernelBufferSize)
	}
	if ok && runtime.GOOS == "linux" {
		reportDestinations(udp)
		return ipv4.NewPacketConn(udp)
	}
	return oneByOne{socket}
}

// oneByOne is a batchConn that transfers one packet in each call.
type oneByOne struct{ net.PacketConn }

func (c oneByOne) ReadBatch(packets []ipv4.Message, _ int) (n int, err error) {
	p := &packets[0]
	p.N, p.Addr, err = c.ReadFrom(p.Buffers[0])
	if errors.Is(err, errOversized) {
		return 0, nil
	}
	return 1, err
}

func (c oneByOne) WriteBatch(packets []ipv4.Message, _ int) (int, error) {
	_, err := c.WriteTo(packets[0].Buffers[0], packets[0].Addr)
	return 1, err
}

// newBatch returns batchSize messages, each with a buffer of the given size.
func newBatch(size int) []ipv4.Message {
	packets := make([]ipv4.Message, batchSize)
	for i := range packets {
		packets[i].Buffers = [][]byte{make([]byte, size)}
	}
	return packets
}

// outbox collects the outgoing packets of a socket, so that one system call sends them all. It has no timer and no goroutine:
// whoever adds a packet must call flush. It is safe for concurrent use.
type outbox struct {
	conn batchConn

	sendMu sync.Mutex // keeps the batches in order; it is locked before mu
	spare  []ipv4.Message

	mu      sync.Mutex
	waiting []ipv4.Message // with pooled buffers
}

func newOutbox(conn batchConn) *outbox {
	return &outbox{conn: conn, spare: newBatch(0)[:0], waiting: newBatch(0)[:0]}
}

// add queues a copy of b as a packet of its own. If a full batch is waiting, it first sends that batch.
func (o *outbox) add(to *returnAddr, b []byte) {
	o.mu.Lock()
	for len(o.waiting) == batchSize {
		o.mu.Unlock()
		o.flush()
		o.mu.Lock()
	}
	o.waiting = o.waiting[:len(o.waiting)+1]
	p := &o.waiting[len(o.waiting)-1]
	p.Addr, p.OOB = to.UDPAddr, to.source
	p.Buffers[0] = append(memory.TakeBuffer(len(b)), b...)
	o.mu.Unlock()
}

// addRecord appends a DTLS record to the last waiting packet for the same client if that stays within maxSharedPacket, and otherwise queues
// it as a packet of its own. A client is identified by the pointer to its address.
func (o *outbox) addRecord(to *returnAddr, record []byte) {
	if !o.extend(to, record) {
		o.add(to, record)
	}
}

func (o *outbox) extend(to *returnAddr, record []byte) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := len(o.waiting) - 1; i >= 0; i-- {
		if p := &o.waiting[i]; p.Addr == net.Addr(to.UDPAddr) {
			if len(p.Buffers[0])+len(record) > maxSharedPacket {
				return false
			}
			p.Buffers[0] = append(memory.Grow(p.Buffers[0], len(record)), record...)
			return true
		}
	}
	return false
}

// flush sends the waiting packets, and returns their buffers to the pool. It blocks only behind another flush, or while the socket's buffer
// is full. It drops a packet that the kernel refuses, and reports no error.
func (o *outbox) flush() {
	o.mu.Lock()
	empty := len(o.waiting) == 0
	o.mu.Unlock()
	if empty {
		return
	}

	o.sendMu.Lock()
	defer o.sendMu.Unlock()
	o.mu.Lock()
	batch := o.waiting
	o.waiting, o.spare = o.spare, batch[:0]
	o.mu.Unlock()

	for rest := batch; len(rest) > 0; {
		n, _ := o.conn.WriteBatch(rest, 0)
		rest = rest[max(n, 1):]
	}
	for i := range batch {
		memory.ReturnBuffer(batch[i].Buffers[0])
		batch[i].Addr, batch[i].Buffers[0] = nil, nil
	}
}
