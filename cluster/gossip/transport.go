package gossip

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
)

const (
	maxPacket     = 2 << 10 // memberlist sends at most 1,400 bytes
	maxStream     = 1 << 20 // enough for the state of about 3,000 nodes
	maxStreams    = 64      // maximum number of concurrent inbound streams
	receiveBuffer = 1 << 20
	bindAttempts  = 10
)

// transport implements memberlist.Transport. Unlike memberlist.NetTransport, it runs on any nodeport.Network, and enforces
// maxPacket, maxStream and maxStreams before any input is decrypted.
type transport struct {
	network          nodeport.Network
	log              *loglimit.Logger
	label            []byte
	tcp              net.Listener
	udp              net.PacketConn
	bound, advertise netip.AddrPort
	buf              [maxPacket + 1]byte

	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context // canceled by Shutdown
	cancel  context.CancelFunc

	mu      sync.Mutex
	inbound []*stream // oldest first
}

func newTransport(cfg *Config, log *loglimit.Logger) (*transport, error) {
	t := &transport{
		network: cfg.Network, log: log, label: labelHeader(cfg.Cluster),
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
	}

	host, port, err := net.SplitHostPort(cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("invalid gossip address: %w", err)
	}
	for range bindAttempts { // retry, because the chosen TCP port may be in use for UDP
		if err = t.listen(host, port); err == nil || port != "0" {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("listen for gossip: %w", err)
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())

	text := cmp.Or(cfg.Advertise, t.bound.String())
	addr, err := netip.ParseAddrPort(text)
	if err != nil || addr.Addr().IsUnspecified() {
		_ = t.Shutdown()
		return nil, fmt.Errorf("cannot advertise %q for gossip; use an ip:port that other nodes can reach", text)
	}
	t.advertise = netip.AddrPortFrom(addr.Addr().Unmap().WithZone(""), cmp.Or(addr.Port(), t.bound.Port()))
	return t, nil
}

func (t *transport) listen(host, port string) (err error) {
	t.tcp, err = t.network.Listen(net.JoinHostPort(host, port))
	if err != nil {
		return err
	}
	addr, err := netip.ParseAddrPort(t.tcp.Addr().String())
	if err == nil {
		t.udp, err = t.network.ListenPacket(net.JoinHostPort(host, strconv.Itoa(int(addr.Port()))))
	}
	if err != nil {
		return errors.Join(err, t.tcp.Close())
	}

	if c, ok := t.udp.(interface{ SetReadBuffer(int) error }); ok {
		_ = c.SetReadBuffer(receiveBuffer) // best effort
	}
	t.bound = netip.AddrPortFrom(addr.Addr().Unmap().WithZone(""), addr.Port())
	return nil
}

func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().AsSlice(), int(t.advertise.Port()), nil
}

func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }
func (t *transport) StreamCh() <-chan net.Conn           { return t.streams }

// WriteTo sends a UDP packet to the ip:port addr, and returns the current time. It does not wrap the socket's error, because memberlist
// inspects the error's type.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		_, err = t.udp.WriteTo(b, net.UDPAddrFromAddrPort(to))
	}
	return time.Now(), err
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	conn, err := t.network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(timeout)) // memberlist writes before it sets a deadline
	return t.newStream(conn, nil), nil
}

// Shutdown closes the sockets and all streams. It is idempotent.
func (t *transport) Shutdown() error {
	t.cancel()
	_ = t.tcp.Close()
	_ = t.udp.Close()
	return nil
}

func (t *transport) isClosed() bool { return t.ctx.Err() != nil }

// receiveLoop calls receive again and again until Shutdown. After errors it pauses, with exponential backoff from 5 ms to 1 s.
func (t *transport) receiveLoop(receive func() error) {
	var pause time.Duration
	for !t.isClosed() {
		if receive() == nil {
			pause = 0
			continue
		}
		pause = backoff.Next(pause, 5*time.Millisecond, time.Second)
		chans.Sleep(t.ctx, pause)
	}
}

func (t *transport) readPacket() error {
	n, from, err := t.udp.ReadFrom(t.buf[:])
	if err != nil || n == 0 {
		return err
	}
	if n > maxPacket || isUnsafePacket(t.buf[:n], t.label) {
		t.log.Warn("gossip: dropped an invalid packet", "from", from)
		return nil
	}
	select {
	case t.packets <- &memberlist.Packet{Buf: slices.Clone(t.buf[:n]), From: from, Timestamp: time.Now()}:
	case <-t.ctx.Done():
	}
	return nil
}

// acceptStream accepts one stream and passes it to memberlist. If more than maxStreams are open, acceptStream closes the
// oldest, so that idle streams cannot lock peers out.
func (t *transport) acceptStream() error {
	conn, err := t.tcp.Accept()
	if err != nil {
		return err
	}

	s := t.newStream(conn, t.label)
	t.mu.Lock()
	t.inbound = append(t.inbound, s)
	oldest := t.inbound[0]
	full := len(t.inbound) > maxStreams
	t.mu.Unlock()
	if full {
		_ = oldest.Close()
	}

	select {
	case t.streams <- s:
	case <-t.ctx.Done():
	}
	return nil
}

// stream wraps a TCP connection and validates incoming data before memberlist reads it.
type stream struct {
	net.Conn
	transport  *transport
	unregister func() bool
	label      []byte // expected prefix of the input; nil on outbound streams
	header     []byte // the start of the input, buffered for validateInput
	received   int
}

func (t *transport) newStream(conn net.Conn, label []byte) *stream {
	unregister := context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	return &stream{Conn: conn, transport: t, unregister: unregister, label: label}
}

func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if err := s.validateInput(b[:n]); err != nil {
		_ = s.Close()
		return 0, err
	}
	return n, err
}

func (s *stream) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	if err != nil {
		_ = s.Close() // memberlist leaks the connection if it cannot write the label
	}
	return n, err
}

func (s *stream) Close() error {
	s.unregister()
	t := s.transport
	t.mu.Lock()
	t.inbound = slices.DeleteFunc(t.inbound, func(other *stream) bool { return other == s })
	t.mu.Unlock()
	return s.Conn.Close()
}

// memberlist panics if a message decrypts to zero bytes, or has bad padding under the legacy encryption version 0. Any peer
// with the key could therefore crash a node with one packet. The transport prevents this by rejecting empty messages and
// version 0. memberlist itself rejects unencrypted messages and foreign labels.
//
// These constants describe memberlist's wire format:
//
//	label   u8 244 | u8 length | cluster name
//	packet  label | ciphertext
//	stream  label | u8 10 | u32 length | ciphertext
const (
	labelMarker       = 244
	encryptedMarker   = 10
	encryptionVersion = 1
	minCiphertext     = 1 + 12 + 1 + 16 // version + nonce + one byte of plaintext + tag
	streamHeaderSize  = 1 + 4 + 1       // marker, length, version
)

var (
	errEmptyStream  = errors.New("gossip stream contains an empty message")
	errLegacyStream = errors.New("gossip stream uses unknown or legacy encryption")
	errLongStream   = fmt.Errorf("gossip stream exceeds %d bytes", maxStream)
)

func labelHeader(cluster string) []byte {
	return append([]byte{labelMarker, byte(len(cluster))}, cluster...)
}

func isUnsafePacket(packet, label []byte) bool {
	ciphertext, labeled := bytes.CutPrefix(packet, label)
	return labeled && (len(ciphertext) < minCiphertext || ciphertext[0] != encryptionVersion)
}

// validateInput counts b, the next bytes read from the stream, and collects the stream's header. It fails if the stream is too long, or if
// the header shows an empty message or another encryption version, which could make memberlist panic.
func (s *stream) validateInput(b []byte) error {
	s.received += len(b)
	if s.received > maxStream {
		return errLongStream
	}

	missing := len(s.label) + streamHeaderSize - len(s.header)
	s.header = append(s.header, b[:min(len(b), missing)]...)
	header, labeled := bytes.CutPrefix(s.header, s.label)
	if !labeled || len(header) < streamHeaderSize || header[0] != encryptedMarker {
		return nil
	}

	if header[5] != encryptionVersion {
		return errLegacyStream
	}
	if binary.BigEndian.Uint32(header[1:]) < minCiphertext {
		return errEmptyStream
	}
	return nil
}
