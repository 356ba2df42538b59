package udpport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/dtls/v4/pkg/protocol/alert"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// clientKeys is the key material of the client's side.
type clientKeys struct{ serverKeys }

func (k clientKeys) ClientRandom() []byte         { return k.n.LocalRandom[:] }
func (k clientKeys) ServerRandom() []byte         { return k.n.RemoteRandom[:] }
func (clientKeys) Role() ciphersuite.EndpointRole { return ciphersuite.EndpointRoleClient }

// rawClient sends and receives single records after the library's handshake.
type rawClient struct {
	*recordLayer
	t      *testing.T
	node   *node
	served *Stream
	socket *net.UDPConn
	unread [][]byte
}

// handshake runs the library's side, and returns its final state.
func (c *rawClient) handshake(more ...dtls.ClientOption) dtls.State {
	c.t.Helper()
	conn, err := dtls.DetachedClient(c.node.addr, append([]dtls.ClientOption{dtls.WithInsecureSkipVerify(true), idModes["to the node"]}, more...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	for err = conn.Start(c.t.Context()); err == nil; {
		e := conn.NextEvent()
		if e.Kind == dtls.DetachedHandshakeDone {
			state, _ := conn.ConnectionState()
			return state
		}
		if c.send(c.socket, e.Datagrams...); e.Kind == dtls.DetachedNoEvent {
			err = conn.HandleDatagram(readPacket(c.t, c.socket), nil)
		}
	}
	c.t.Fatal(err)
	return dtls.State{}
}

func dialRaw(t *testing.T, n *node, more ...dtls.ClientOption) *rawClient {
	t.Helper()
	c := &rawClient{t: t, node: n, socket: testnet.ListenUDP(t)}
	state := c.handshake(more...)
	keys, err := readNegotiated(&state)
	if err != nil {
		t.Fatal(err)
	}
	if c.recordLayer, err = newRecordLayer(keys); err != nil {
		t.Fatal(err)
	}
	suite := builtinSuites[state.CipherSuiteID].(ciphersuite.ConnectionSuite)
	if c.protection, err = suite.NewConnectionProtection(clientKeys{serverKeys{keys}}); err != nil {
		t.Fatal(err)
	}
	c.served = testenv.Receive(t, n.streams, "the node served no stream")
	return c
}

func (c *rawClient) record(kind protocol.ContentType, content []byte) []byte {
	c.t.Helper()
	b, err := c.seal(kind, content)
	if err != nil {
		c.t.Fatal(err)
	}
	return b
}

func (c *rawClient) message(text string) []byte {
	return c.record(protocol.ContentTypeApplicationData, append([]byte{kindUnreliable}, text...))
}

func (c *rawClient) check(kind protocol.ReturnRoutabilityCheckMessageType, cookie []byte) []byte {
	return c.record(protocol.ContentTypeReturnRoutabilityCheck, append([]byte{byte(kind)}, cookie...))
}

func (c *rawClient) send(from *net.UDPConn, packets ...[]byte) {
	c.t.Helper()
	for _, b := range packets {
		if _, err := from.WriteTo(b, c.node.addr); err != nil {
			c.t.Fatal(err)
		}
	}
}

func readPacket(t *testing.T, socket *net.UDPConn) []byte {
	t.Helper()
	b := make([]byte, readBufferSize)
	_ = socket.SetReadDeadline(time.Now().Add(testTimeout))
	n, err := socket.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return b[:n]
}

// expect fails the test unless the next record at socket is of the given kind, and returns its content.
func (c *rawClient) expect(socket *net.UDPConn, kind protocol.ContentType) []byte {
	c.t.Helper()
	if len(c.unread) == 0 {
		c.unread = splitRecords(readPacket(c.t, socket))
	}
	o, ok := c.open(c.unread[0])
	if c.unread = c.unread[1:]; !ok || o.kind != kind {
		c.t.Fatalf("got the record %+v, want one of kind %d", o, kind)
	}
	return o.content
}

func (c *rawClient) expectEchoes(texts ...string) {
	c.t.Helper()
	for _, want := range texts {
		if got := string(c.expect(c.socket, protocol.ContentTypeApplicationData)[1:]); got != want {
			c.t.Fatalf("the echo is %q, want %q", got, want)
		}
	}
}

// idModes are the client's choices about connection IDs.
var idModes = map[string]dtls.ClientOption{
	"to the node": dtls.WithConnectionID(dtls.OnlySendCIDGenerator(), dtls.CIDPathMigrationRRC),
	"both ways":   dtls.WithConnectionID(dtls.RandomCIDGenerator(5), dtls.CIDPathMigrationRRC),
}

func TestLibraryClientUnderstandsEverySuiteAndIDMode(t *testing.T) {
	n := startNode(t, nil)
	for _, suite := range []ciphersuite.ID{offeredSuites[1], offeredSuites[3], offeredSuites[5]} { // those for the test's RSA key
		for _, mode := range idModes {
			s, err := connect(t, n.addr, dtls.WithCipherSuites(suite), mode)
			if err != nil {
				t.Fatal(err)
			}
			mustEcho(t, s, "hello")
			_ = (<-n.streams).Close()
			if _, err := s.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("%v: after close_notify, Read returned %v", suite, err)
			}
		}
	}
	conn, err := dtls.Client(testnet.ListenUDP(t), n.addr, dtls.WithInsecureSkipVerify(true)) // without connection IDs
	if err != nil {
		t.Fatal(err)
	}
	mustEcho(t, startTestStream(t, conn), "hello")
}

func TestReplayedAndForgedRecordsAreDropped(t *testing.T) {
	c := dialRaw(t, startNode(t, nil))
	first := c.next
	c.next = 0
	ofHandshake := c.message("with the number of Finished")
	c.next = first
	tooOld, late, once := c.message("too old"), c.message("late"), c.message("once")
	c.send(c.socket, ofHandshake, once, once, late, late)
	c.expectEchoes("once", "late")

	c.next += replayWindow
	intact := c.message("intact")
	for i := range intact {
		changed := bytes.Clone(intact)
		changed[i] ^= 1
		c.send(c.socket, changed)
	}
	unencryptedAlert := []byte{byte(protocol.ContentTypeAlert), 0xfe, 0xfd, 0, 0, 0, 0, 0, 0, 0, 50, 0, 2, byte(alert.Fatal), 0}
	c.send(c.socket, unencryptedAlert, c.message("next"), intact, tooOld, once, c.message("last"))
	c.expectEchoes("next", "intact", "last")
}

func TestRecordsShareAPacketOnlyIfTheClientAsks(t *testing.T) {
	n := startNode(t, nil)
	for name, tc := range map[string]struct {
		options []dtls.ClientOption
		records int
	}{
		"no ALPN":    {nil, 1},
		Native:       {[]dtls.ClientOption{dtls.WithSupportedProtocols(Native)}, 1},
		NativeShared: {[]dtls.ClientOption{dtls.WithSupportedProtocols(Native, NativeShared)}, 3},
	} {
		c := dialRaw(t, n, tc.options...)
		c.send(c.socket, slices.Concat(c.message("one"), c.message("two"), c.message("three")))
		if c.unread = splitRecords(readPacket(t, c.socket)); len(c.unread) != tc.records {
			t.Errorf("%s: a packet has %d records, want %d", name, len(c.unread), tc.records)
		}
		c.expectEchoes("one", "two", "three")
	}
}

func TestAlertsEndTheConnection(t *testing.T) {
	n := startNode(t, nil)
	closeNotify := []byte{byte(alert.Warning), byte(alert.CloseNotify)}
	for name, tc := range map[string]struct {
		kind        protocol.ContentType
		send, reply []byte
	}{
		"close_notify": {protocol.ContentTypeAlert, closeNotify, closeNotify},
		"fatal":        {protocol.ContentTypeAlert, []byte{byte(alert.Fatal), byte(alert.InternalError)}, nil},
		"unknown kind": {protocol.ContentTypeACK, []byte{1}, []byte{byte(alert.Fatal), byte(alert.UnexpectedMessage)}},
	} {
		c := dialRaw(t, n)
		c.send(c.socket, slices.Concat(c.message("before"), c.record(tc.kind, tc.send), c.message("after")))
		c.expectEchoes("before")
		if tc.reply != nil {
			if got := c.expect(c.socket, protocol.ContentTypeAlert); !bytes.Equal(got, tc.reply) {
				t.Errorf("%s: the node replied %v", name, got)
			}
		}
		if err := c.served.Await(); !errors.Is(err, io.EOF) || len(c.unread) > 0 {
			t.Errorf("%s: the stream ended with %v, and %d more records came", name, err, len(c.unread))
		}
	}
}

func TestOnlyAnAnsweredChallengeMovesAConnection(t *testing.T) {
	const rrc = protocol.ContentTypeReturnRoutabilityCheck
	c, moved, other := dialRaw(t, startNode(t, nil)), testnet.ListenUDP(t), testnet.ListenUDP(t)
	c.send(moved, c.message("one"))
	cookie := c.expect(moved, rrc)[1:]
	c.expectEchoes("one") // at the old address

	c.send(moved, c.check(protocol.ReturnRoutabilityCheckPathResponse, make([]byte, len(cookie))))
	c.send(other, c.check(protocol.ReturnRoutabilityCheckPathResponse, cookie))
	c.send(other, c.check(protocol.ReturnRoutabilityCheckPathChallenge, []byte("8 bytes!")))
	if got := c.expect(other, rrc); string(got) != "\x018 bytes!" {
		t.Errorf("the response to a challenge is %q", got)
	}
	c.send(c.socket, c.message("two"))
	c.expectEchoes("two")

	c.socket = moved
	c.send(moved, c.check(protocol.ReturnRoutabilityCheckPathResponse, cookie), c.message("three"))
	c.expectEchoes("three")
}

func TestChallengesAreFewAndSmall(t *testing.T) {
	n := startNode(t, nil)
	for idSize, want := range map[int]int{0: maxChallenges, 200: 0} {
		c := dialRaw(t, n, dtls.WithConnectionID(dtls.RandomCIDGenerator(idSize), dtls.CIDPathMigrationRRC))
		conn := c.served.conn.(*secureConn)
		for port := range 3 * maxChallenges {
			from := testnet.ListenUDP(t).LocalAddr().(*net.UDPAddr)
			if _, ended := conn.handleRecord(from, c.message("x")); ended {
				t.Fatalf("record %d ended the connection", port)
			}
		}
		if got := len(conn.challenges); got > want || want > 0 && got == 0 {
			t.Errorf("with an ID of %d bytes, %d challenges are open, want %d", idSize, got, want)
		}
	}
}

// losingSocket loses the first packet that begins with the given content type.
type losingSocket struct {
	net.PacketConn
	kind protocol.ContentType
	lost bool
}

func (s *losingSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := s.PacketConn.ReadFrom(b)
	if err == nil && !s.lost && protocol.ContentType(b[0]) == s.kind {
		s.lost = true
		return s.ReadFrom(b)
	}
	return n, from, err
}

func TestHandshakeSurvivesTheLossOfItsFirstOrLastFlight(t *testing.T) {
	n := startNode(t, nil)
	for _, kind := range []protocol.ContentType{protocol.ContentTypeHandshake, protocol.ContentTypeChangeCipherSpec} {
		socket := &losingSocket{PacketConn: testnet.ListenUDP(t), kind: kind}
		conn, err := dial(t, socket, n.addr, dtls.WithFlightInterval(20*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		if mustEcho(t, startTestStream(t, conn), "hello"); !socket.lost {
			t.Errorf("no packet of kind %d was lost", kind)
		}
	}
}

// handshakeMessage returns an unfragmented Certificate message with the given sequence number.
func handshakeMessage(number int) []byte {
	const size = 1300
	whole := []byte{size >> 16, size >> 8, size & 0xff}
	return slices.Concat([]byte{11}, whole, binary.BigEndian.AppendUint16(nil, uint16(number)), []byte{0, 0, 0}, whole, make([]byte, size))
}

// handshakeRecord wraps message in an unencrypted handshake record.
func handshakeRecord(number int, message []byte) []byte {
	b := binary.BigEndian.AppendUint64([]byte{byte(protocol.ContentTypeHandshake), 0xfe, 0xfd}, uint64(number))
	return append(binary.BigEndian.AppendUint16(b, uint16(len(message))), message...)
}

func TestHandshakeRecordsOfAConnectedClientTakeLittleMemory(t *testing.T) {
	c := dialRaw(t, startNode(t, nil))
	before := testenv.HeapInUse()
	for i := range 1_000 {
		c.send(c.socket, handshakeRecord(i, handshakeMessage(100+i)), c.record(protocol.ContentTypeHandshake, handshakeMessage(100+i)))
		readPacket(t, c.socket) // the node's last flight, which proves that it has read both records
	}
	if took := testenv.HeapInUse() - before; took > 500<<10 {
		t.Errorf("the node keeps %d KiB for one client", took>>10)
	}
	c.send(c.socket, c.message("after"))
	c.expectEchoes("after")
}

func TestLateRecordsNeverReachAHandshake(t *testing.T) {
	socket := testnet.ListenUDP(t)
	l, from, packets := newListener(startNode(t, nil).Port, socket), socket.LocalAddr().(*net.UDPAddr), make(chan []byte, 10)
	l.handshakes[from.AddrPort()] = packets
	early, late := handshakeRecord(maxHandshakeRecords-1, []byte{1}), handshakeRecord(maxHandshakeRecords, []byte{1})
	lateWithID := slices.Concat([]byte{byte(protocol.ContentTypeConnectionID), 0xfe, 0xfd, 0, 1, 0, 0, 0, 0, 1, 0}, make([]byte, idSize), []byte{0, 1, 1})
	for _, b := range [][]byte{late, lateWithID, slices.Concat(early, late), slices.Concat(early, lateWithID), early} {
		l.handleDTLS(t.Context(), from, b)
	}
	if len(packets) != 1 || !bytes.Equal(<-packets, early) {
		t.Errorf("the handshake got %d packets, want only the early one", len(packets))
	}
}

func TestStoppingPortNotifiesItsClients(t *testing.T) {
	n, socket := startNode(t, nil), testnet.ListenUDP(t)
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() { _ = n.Serve(ctx, socket) })
	c := dialRaw(t, &node{addr: socket.LocalAddr().(*net.UDPAddr), streams: n.streams})
	stop()
	c.expect(c.socket, protocol.ContentTypeAlert)
}

// FuzzRecords checks that no packet opens without the keys.
func FuzzRecords(f *testing.F) {
	f.Add(handshakeRecord(1<<48|5, make([]byte, 40)), false)
	f.Add(slices.Concat([]byte{25, 0xfe, 0xfd, 0, 1, 0, 0, 0, 0, 0, 5}, make([]byte, idSize), []byte{0, 40}, make([]byte, 40)), true)
	f.Fuzz(func(t *testing.T, packet []byte, withID bool) {
		keys := &negotiated{CipherSuiteID: uint16(offeredSuites[0]), MasterSecret: []byte("secret")}
		if withID {
			keys.LocalConnectionID = make([]byte, idSize)
		}
		r, err := newRecordLayer(keys)
		if err != nil {
			t.Fatal(err)
		}
		for _, record := range splitRecords(packet) {
			isLate(record)
			if o, ok := r.open(record); ok {
				t.Errorf("%x opened as %+v", record, o)
			}
		}
	})
}
