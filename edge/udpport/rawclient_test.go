package udpport

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/crypto/ciphersuite"
	"github.com/pion/dtls/v4/pkg/crypto/prf"
	"github.com/pion/dtls/v4/pkg/protocol"
	"github.com/pion/dtls/v4/pkg/protocol/handshake"
	"github.com/pion/dtls/v4/pkg/protocol/recordlayer"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// rawClient is the library's client, whose records the test sends and receives one by one.
type rawClient struct {
	t      *testing.T
	node   *node
	served *Stream
	conn   *dtls.DetachedConn
	socket *net.UDPConn
	unread [][]byte

	keyLog       bytes.Buffer
	serverRandom []byte
}

func dialRaw(t *testing.T, n *node, more ...dtls.ClientOption) *rawClient {
	t.Helper()
	c := &rawClient{t: t, node: n, socket: testnet.ListenUDP(t)}
	conn, err := dtls.DetachedClient(n.addr, append([]dtls.ClientOption{
		dtls.WithInsecureSkipVerify(true), dtls.WithMaxVersion(protocol.Version1_2), dtls.WithKeyLogWriter(&c.keyLog),
		dtls.WithCipherSuites(ciphersuite.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256),
		dtls.WithFlightInterval(testTimeout), // a retransmission would change the numbers of the records
	}, more...)...)
	if err != nil {
		t.Fatal(err)
	}
	c.conn = conn
	t.Cleanup(func() { _ = conn.Close() })
	c.handshake()
	c.served = testenv.Receive(t, n.streams, "the node served no stream")
	return c
}

func (c *rawClient) handshake() {
	c.t.Helper()
	const randomOffset = recordlayer.FixedHeaderSize + handshake.HeaderLength + 2
	err := c.conn.Start(c.t.Context())
	for err == nil {
		switch e := c.conn.NextEvent(); e.Kind {
		case dtls.DetachedHandshakeDone:
			return
		case dtls.DetachedWriteDatagrams:
			c.send(c.socket, e.Datagrams...)
		case dtls.DetachedNoEvent:
			b := readPacket(c.t, c.socket)
			if c.serverRandom == nil && handshake.Type(b[recordlayer.FixedHeaderSize]) == handshake.TypeServerHello {
				c.serverRandom = b[randomOffset:][:handshake.RandomLength]
			}
			err = c.conn.HandleDatagram(b, nil)
		}
	}
	c.t.Fatal(err)
}

// message returns the client's next record, with an unreliable message.
func (c *rawClient) message(text string) []byte {
	c.t.Helper()
	if _, err := c.conn.Write(append([]byte{kindUnreliable}, text...)); err != nil {
		c.t.Fatal(err)
	}
	return c.conn.NextEvent().Datagrams[0]
}

// forge returns an authentic record that the library's client would never send (RFC 5288). It knows no connection IDs.
func (c *rawClient) forge(kind protocol.ContentType, number uint64, content []byte) []byte {
	c.t.Helper()
	var clientRandom, secret []byte
	if _, err := fmt.Sscanf(c.keyLog.String(), "CLIENT_RANDOM %x %x", &clientRandom, &secret); err != nil {
		c.t.Fatal(err)
	}
	keys, err := prf.GenerateEncryptionKeys(secret, clientRandom, c.serverRandom, 0, 16, 4, sha256.New)
	if err != nil {
		c.t.Fatal(err)
	}
	block, _ := aes.NewCipher(keys.ClientWriteKey)
	gcm, _ := cipher.NewGCM(block)
	start, counter := []byte{byte(kind), 0xfe, 0xfd}, binary.BigEndian.AppendUint64(nil, 1<<48|number)
	authenticated := binary.BigEndian.AppendUint16(slices.Concat(counter, start), uint16(len(content)))
	sealed := gcm.Seal(bytes.Clone(counter), slices.Concat(keys.ClientWriteIV, counter), content, authenticated)
	return slices.Concat(start, counter, binary.BigEndian.AppendUint16(nil, uint16(len(sealed))), sealed)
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

// expect passes the next record at socket to the library, and fails the test unless the resulting event is of the given kind.
func (c *rawClient) expect(socket *net.UDPConn, kind dtls.DetachedEventKind) dtls.DetachedEvent {
	c.t.Helper()
	if len(c.unread) == 0 {
		packet := readPacket(c.t, socket)
		c.unread = splitRecords(packet)
		if protocol.ContentType(packet[0]) == protocol.ContentTypeConnectionID { // splitRecords knows only the size of the node's IDs
			c.unread = [][]byte{packet}
		}
	}
	_ = c.conn.HandleDatagram(c.unread[0], nil) // an error is an event too
	c.unread = c.unread[1:]
	e := c.conn.NextEvent()
	if e.Kind != kind {
		c.t.Fatalf("got the event %+v, want one of kind %d", e, kind)
	}
	return e
}

func (c *rawClient) expectEchoes(texts ...string) {
	c.t.Helper()
	for _, want := range texts {
		if got := string(c.expect(c.socket, dtls.DetachedApplicationData).Data[1:]); got != want {
			c.t.Fatalf("the echo is %q, want %q", got, want)
		}
	}
}

func (c *rawClient) expectCloseNotify() {
	c.t.Helper()
	c.expect(c.socket, dtls.DetachedWriteDatagrams) // the client's own close_notify
	if e := c.conn.NextEvent(); !errors.Is(e.Err, dtls.ErrConnClosed) {
		c.t.Fatalf("got the event %+v, want the end of the connection", e)
	}
}
