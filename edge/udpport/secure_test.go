package udpport

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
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
	const replayWindow = 64
	n := startNode(t, nil)
	c := dialRaw(t, n)
	c.send(c.socket, c.forge(protocol.ContentTypeApplicationData, 0, []byte("\x00with the number of Finished")))
	c.send(c.socket, c.forge(protocol.ContentTypeApplicationData, 1, []byte("\x00with the next number")))
	c.expectEchoes("with the next number")

	for _, options := range [][]dtls.ClientOption{nil, {idModes["to the node"]}} {
		c := dialRaw(t, n, options...)
		tooOld, late, once := c.message("too old"), c.message("late"), c.message("once")
		c.send(c.socket, once, once, late, late)
		c.expectEchoes("once", "late")

		for range replayWindow {
			c.message("lost")
		}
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
		c := dialRaw(t, n, append(tc.options, idModes["to the node"])...)
		c.send(c.socket, slices.Concat(c.message("one"), c.message("two"), c.message("three")))
		if c.unread = splitRecords(readPacket(t, c.socket)); len(c.unread) != tc.records {
			t.Errorf("%s: a packet has %d records, want %d", name, len(c.unread), tc.records)
		}
		c.expectEchoes("one", "two", "three")
	}
}

func TestAlertsEndTheConnection(t *testing.T) {
	n := startNode(t, nil)
	for name, content := range map[string][]byte{
		"close_notify": {byte(alert.Warning), byte(alert.CloseNotify)},
		"fatal":        {byte(alert.Fatal), byte(alert.InternalError)},
	} {
		c := dialRaw(t, n, dtls.WithSupportedProtocols(NativeShared))
		c.send(c.socket, slices.Concat(c.message("before"), c.forge(protocol.ContentTypeAlert, 10, content), c.message("after")))
		c.expectEchoes("before")
		if name == "close_notify" {
			c.expectCloseNotify()
		}
		if err := c.served.Await(); !errors.Is(err, io.EOF) || len(c.unread) > 0 {
			t.Errorf("%s: the stream ended with %v, and %d more records came", name, err, len(c.unread))
		}
	}
}

func TestRecordOfAnUnexpectedKindGetsAFatalAlert(t *testing.T) {
	c := dialRaw(t, startNode(t, nil))
	c.send(c.socket, c.forge(protocol.ContentTypeReturnRoutabilityCheck, 1, make([]byte, 9))) // the client has not negotiated these
	if e := c.expect(c.socket, dtls.DetachedClosed); !strings.Contains(e.Err.Error(), alert.UnexpectedMessage.String()) {
		t.Errorf("the client ended with %v", e.Err)
	}
}

func TestOnlyAnAnsweredChallengeMovesAConnection(t *testing.T) {
	c, moved, other := dialRaw(t, startNode(t, nil), idModes["to the node"]), testnet.ListenUDP(t), testnet.ListenUDP(t)
	c.send(moved, c.message("one"))
	response := c.expect(moved, dtls.DetachedWriteDatagrams).Datagrams[0]
	c.expectEchoes("one") // at the old address

	c.send(other, c.message("two"))
	lateResponse := c.expect(other, dtls.DetachedWriteDatagrams).Datagrams[0]
	c.send(other, response)     // the cookie of another address
	c.send(moved, lateResponse) // likewise
	c.send(c.socket, c.message("three"))
	c.expectEchoes("two", "three")

	c.socket = testnet.ListenUDP(t)
	c.send(c.socket, c.message("four"))
	c.send(c.socket, c.expect(c.socket, dtls.DetachedWriteDatagrams).Datagrams[0], c.message("five"))
	c.expectEchoes("five")
}

func TestNodeAnswersAChallenge(t *testing.T) {
	c, elsewhere := dialRaw(t, startNode(t, nil), idModes["both ways"]), testnet.ListenUDP(t).LocalAddr()
	c.send(c.socket, c.message("one"))
	_ = c.conn.HandleDatagram(readPacket(t, c.socket), elsewhere) // the node seems to have moved, so the client challenges it
	c.conn.NextEvent()                                            // the echo
	c.send(c.socket, c.conn.NextEvent().Datagrams...)
	_ = c.conn.HandleDatagram(readPacket(t, c.socket), elsewhere)
	_, _ = c.conn.Write([]byte("two"))
	if to := c.conn.NextEvent().Addr; to != elsewhere {
		t.Errorf("the client has not accepted the response, and sends to %v", to)
	}
}

func TestNewAddressGetsAtMostOneSmallChallengeForARecord(t *testing.T) {
	n := startNode(t, nil)
	for idSize, want := range map[int]int{0: 1, 200: 0} {
		c := dialRaw(t, n, dtls.WithConnectionID(dtls.RandomCIDGenerator(idSize), dtls.CIDPathMigrationRRC))
		moved, record := testnet.ListenUDP(t), c.message("x")
		c.send(moved, record, record, record)
		c.send(c.socket, c.message("y"))
		c.expectEchoes("x", "y")
		_, _ = c.socket.WriteTo([]byte("end"), moved.LocalAddr())
		got := 0
		for b := readPacket(t, moved); string(b) != "end"; b = readPacket(t, moved) {
			got++
			if len(b) > 3*len(record) {
				t.Errorf("with an ID of %d bytes, the node sent %d bytes for %d", idSize, len(b), len(record))
			}
		}
		if got != want {
			t.Errorf("with an ID of %d bytes, the node sent %d challenges, want %d", idSize, got, want)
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

// Rule untrusted.10: A connected UDP client cannot fill the DTLS library with handshake records.
func TestHandshakeRecordsOfAConnectedClientTakeLittleMemory(t *testing.T) {
	c := dialRaw(t, startNode(t, nil))
	before := testenv.HeapInUse()
	for i := range 1_000 {
		c.send(c.socket, handshakeRecord(i, handshakeMessage(100+i)), c.message("after"))
		c.expectEchoes("after")
	}
	for i := range maxHandshakeRecords {
		c.send(c.socket, c.forge(protocol.ContentTypeHandshake, uint64(2_000+i), handshakeMessage(2_000+i)))
		readPacket(t, c.socket) // the node's last flight, which proves that it has read the record
	}
	if took := testenv.HeapInUse() - before; took > 500<<10 {
		t.Errorf("the node keeps %d KiB for one client", took>>10)
	}
	c.expectCloseNotify()
}

func TestLateRecordsNeverReachAHandshake(t *testing.T) {
	socket := testnet.ListenUDP(t)
	l, from, packets := newListener(startNode(t, nil).Port, socket), &returnAddr{UDPAddr: socket.LocalAddr().(*net.UDPAddr)}, make(chan []byte, 10)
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
	c.expectCloseNotify()
}

// FuzzRecords checks that no packet delivers data or ends a connection without the keys.
func FuzzRecords(f *testing.F) {
	for kind := protocol.ContentTypeChangeCipherSpec; kind <= protocol.ContentTypeReturnRoutabilityCheck; kind++ {
		f.Add(append([]byte{byte(kind)}, handshakeRecord(1<<48|5, make([]byte, 40))[1:]...), false)
	}
	f.Add(slices.Concat([]byte{25, 0xfe, 0xfd, 0, 1, 0, 0, 0, 0, 0, 5}, make([]byte, idSize), []byte{0, 40}, make([]byte, 40)), true)
	f.Fuzz(func(t *testing.T, packet []byte, withID bool) {
		var options []dtls.ClientOption
		if withID {
			options = append(options, idModes["to the node"])
		}
		c := dialRaw(t, startNode(t, nil), options...)
		conn := c.served.conn.(*secureConn)
		if withID && len(packet) >= idOffset+idSize {
			packet = slices.Concat(packet[:idOffset], binary.BigEndian.AppendUint64(nil, conn.id), packet[idOffset+idSize:])
		}
		for _, record := range splitRecords(packet) {
			isLate(record)
		}
		conn.handlePacket(&returnAddr{UDPAddr: c.socket.LocalAddr().(*net.UDPAddr)}, packet)
		if got := c.served.Stats().BytesIn; got > 0 {
			t.Errorf("%x delivered %d bytes", packet, got)
		}
		c.send(c.socket, c.message("after"))
		c.expectEchoes("after")
	})
}
