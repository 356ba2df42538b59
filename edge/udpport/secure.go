package udpport

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/dtls/v4/pkg/protocol/alert"
	"github.com/pion/dtls/v4/pkg/protocol/recordlayer"

	"github.com/trunkline-edge/trunkline/internal/panics"
)

const (
	// idOffset is the position of the connection ID in a record: after type u8, version u16, epoch u16 and number u48.
	idOffset = 11
	// challengeTimeout is how long a client has to prove that it receives packets at a new address.
	challengeTimeout = time.Second
	// maxChallenges limits the new addresses that one connection checks at a time.
	maxChallenges = 8
	// maxAmplification limits the size of a reply to an unchecked address, as a multiple of the record that caused it.
	maxAmplification = 3
)

// handleDTLS passes a packet to the connection with its ID, or else to the connection or handshake with its address.
func (l *listener) handleDTLS(ctx context.Context, from *net.UDPAddr, b []byte) {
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

// splitRecords returns the records of a packet, up to the first malformed one.
func splitRecords(packet []byte) [][]byte {
	records, _ := recordlayer.UnpackDatagram(packet, recordlayer.UnpackDatagramConfig{TargetVersion: protocol.Version1_2, CIDLength: idSize})
	return records
}

// secureConn is the datagramConn of a client that has finished its DTLS handshake.
type secureConn struct {
	l          *listener
	stream     *Stream
	id         uint64   // 0 unless the client uses connection IDs
	mayMove    bool     // the client supports return routability checks
	shares     bool     // the client accepts several records in one packet
	lastFlight [][]byte // the packets that ended the handshake

	mu         sync.Mutex // locked after the stream's lock, and before the listener's
	records    *recordLayer
	addr       *net.UDPAddr
	challenges []challenge
	closed     bool
}

// challenge is an unanswered return routability check (RFC 9853).
type challenge struct {
	addr    *net.UDPAddr
	cookie  [protocol.ReturnRoutabilityCheckCookieLength]byte
	expires time.Time
}

func (c *secureConn) handlePacket(from *net.UDPAddr, packet []byte) {
	defer panics.RecoverAndClose(c.stream, c.stream.onPanic)
	for _, record := range splitRecords(packet) {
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

// handleRecord returns the datagram in a record, if it has one, and reports whether the connection has ended.
func (c *secureConn) handleRecord(from *net.UDPAddr, record []byte) (datagram []byte, ended bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, true
	}
	o, ok := c.records.open(record)
	if !ok {
		return nil, false
	}
	var check protocol.ReturnRoutabilityCheck
	switch {
	case o.kind == protocol.ContentTypeApplicationData:
		datagram = o.content
	case o.kind == protocol.ContentTypeHandshake: // the client repeats its Finished until it gets ours
		for _, packet := range c.lastFlight {
			c.l.out.add(c.addr, packet)
		}
	case o.kind == protocol.ContentTypeReturnRoutabilityCheck && c.mayMove && check.Unmarshal(o.content) == nil:
		c.handleCheckLocked(from, check, len(record))
		return nil, false
	case o.kind == protocol.ContentTypeAlert:
		c.closed = len(o.content) > 0 && alert.Level(o.content[0]) == alert.Fatal // a fatal alert gets no close_notify
		return nil, true
	default:
		c.closeLocked(alert.Fatal, alert.UnexpectedMessage)
		return nil, true
	}
	if c.mayMove && o.newest && from.AddrPort() != c.addr.AddrPort() {
		c.challengeLocked(from, len(record))
	}
	return datagram, false
}

// challengeLocked asks the client to prove that it receives packets at addr, from which a record of the given size has come.
func (c *secureConn) challengeLocked(addr *net.UDPAddr, received int) {
	if c.findChallengeLocked(addr) >= 0 {
		return
	}
	ch := challenge{addr: addr, expires: time.Now().Add(challengeTimeout)}
	_, _ = rand.Read(ch.cookie[:])
	if c.sendCheckLocked(addr, protocol.ReturnRoutabilityCheck{MessageType: protocol.ReturnRoutabilityCheckPathChallenge, Cookie: ch.cookie}, received) {
		if len(c.challenges) == maxChallenges {
			c.challenges = slices.Delete(c.challenges, 0, 1)
		}
		c.challenges = append(c.challenges, ch)
	}
}

// findChallengeLocked forgets the expired challenges, and returns the index of the one for addr, or -1.
func (c *secureConn) findChallengeLocked(addr *net.UDPAddr) int {
	now := time.Now()
	c.challenges = slices.DeleteFunc(c.challenges, func(ch challenge) bool { return !now.Before(ch.expires) })
	return slices.IndexFunc(c.challenges, func(ch challenge) bool { return ch.addr.AddrPort() == addr.AddrPort() })
}

func (c *secureConn) handleCheckLocked(from *net.UDPAddr, check protocol.ReturnRoutabilityCheck, received int) {
	i := c.findChallengeLocked(from)
	answers := i >= 0 && c.challenges[i].cookie == check.Cookie
	switch {
	case check.MessageType == protocol.ReturnRoutabilityCheckPathChallenge:
		check.MessageType = protocol.ReturnRoutabilityCheckPathResponse
		c.sendCheckLocked(from, check, received)
	case check.MessageType == protocol.ReturnRoutabilityCheckPathResponse && answers:
		c.l.move(c.stream, c.addr.AddrPort(), from.AddrPort())
		c.addr, c.challenges = from, nil
	case check.MessageType == protocol.ReturnRoutabilityCheckPathDrop && answers:
		c.challenges = slices.Delete(c.challenges, i, i+1)
	}
}

// sendCheckLocked replies to a record of the given size. It returns false if the reply is too large for an unchecked address.
func (c *secureConn) sendCheckLocked(to *net.UDPAddr, check protocol.ReturnRoutabilityCheck, received int) bool {
	content, _ := check.Marshal() // it cannot fail
	record, err := c.records.seal(check.ContentType(), content)
	if err != nil || len(record) > maxAmplification*received && to.AddrPort() != c.addr.AddrPort() {
		return false
	}
	c.l.out.add(to, record)
	return true
}

func (c *secureConn) queue(datagram []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queueLocked(protocol.ContentTypeApplicationData, datagram)
}

func (c *secureConn) queueLocked(kind protocol.ContentType, content []byte) {
	if c.closed {
		return
	}
	if record, err := c.records.seal(kind, content); err == nil && c.shares {
		c.l.out.addRecord(c.addr, record)
	} else if err == nil {
		c.l.out.add(c.addr, record)
	}
}

func (c *secureConn) flush() { c.l.out.flush() }

func (c *secureConn) close() {
	defer c.flush()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.l.unregister(c.stream, c.id, c.addr.AddrPort())
	c.closeLocked(alert.Warning, alert.CloseNotify)
}

// closeLocked queues an alert as the connection's last record.
func (c *secureConn) closeLocked(level alert.Level, why alert.Description) {
	c.queueLocked(protocol.ContentTypeAlert, []byte{byte(level), byte(why)})
	c.closed = true
}

func (c *secureConn) LocalAddr() net.Addr { return c.l.socket.LocalAddr() }

func (c *secureConn) RemoteAddr() net.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addr
}
