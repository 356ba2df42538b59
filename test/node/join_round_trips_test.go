//go:build e2e

package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/webtransport-go"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// Each count runs from a new client's first packet to the node's confirmation. docs/reference/protocols.md lists them.
func TestRoundTripsOfAJoin(t *testing.T) {
	const roundTrip = 100 * time.Millisecond
	for _, tc := range []struct {
		name  string
		want  time.Duration
		join  func(*farClient)
		flags []string
	}{
		{"ws", 3, func(c *farClient) { c.joinWithSDK("ws://" + c.node.Client) }, nil},
		{"wss", 4, func(c *farClient) { c.joinWithSDK("wss://" + c.node.Client) }, nil},
		{"tcp", 2, func(c *farClient) { c.joinWithSDK("tcp://" + c.node.TCP) }, nil},
		{"tls", 3, func(c *farClient) { c.joinWithSDK("tls://" + c.node.TCP) }, nil},
		{"quic", 2, (*farClient).joinOverQUIC, nil},
		{"webtransport", 3, (*farClient).joinOverWebTransport, nil},
		{"dtls", 4, (*farClient).joinOverDTLS, nil},
		{"udp", 2, (*farClient).joinOverPlainUDP, []string{"--insecure-udp"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n, app := harness.NewDev(t, tc.flags...).Start(), harness.NewApp("trips")
				app.StartBackend(t, sdk.Handlers{}, n.Tunnel)
				network := memnet.HostOf(t).(*memnet.Host).Network()
				c := &farClient{t: t, host: network.Host("far", "10.0.0.1"), node: n, app: app, token: app.IssueToken(t, n, "ann")}
				network.SetBoth("far", n.IP, memnet.Path{Delay: roundTrip / 2})

				began := time.Now()
				tc.join(c)
				if took := time.Since(began); took.Round(roundTrip/2) != tc.want*roundTrip {
					t.Errorf("the join took %.2f round trips, want %d", float64(took)/float64(roundTrip), tc.want)
				}
			})
		})
	}
}

// farClient joins a room from a host of its own. It speaks the protocols over UDP itself, because the SDK opens real sockets for them.
type farClient struct {
	t     *testing.T
	host  *memnet.Host
	node  *harness.Node
	app   harness.App
	token string
}

func (c *farClient) joinWithSDK(addr string) {
	client := c.app.Connect(c.t, sdk.ClientConfig{
		Addrs: []string{addr}, RootCAs: c.node.RootCAs(), Room: "hall", Token: c.token,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return c.host.Dial(ctx, addr) },
	})
	harness.WaitNext(c.t, "the join", &client.Connects)
}

func (c *farClient) joinOverQUIC() {
	stream, err := c.dialQUIC("trunkline/1").OpenStream()
	harness.Check(c.t, err)
	c.joinOnStream(stream)
}

func (c *farClient) joinOverWebTransport() {
	conn, err := (&webtransport.Transport{ApplicationProtocols: []string{"trunkline.v1"}}).NewClientConn(c.dialQUIC("h3"))
	harness.Check(c.t, err)
	_, session, err := conn.Dial(c.t.Context(), "https://"+c.node.Client+"/connect/"+c.app.ID, nil)
	harness.Check(c.t, err)
	stream, err := session.OpenStreamSync(c.t.Context())
	harness.Check(c.t, err)
	c.joinOnStream(stream)
}

func (c *farClient) joinOverDTLS() {
	socket, to := c.openSocket(c.node.UDP)
	conn, err := dtls.Client(socket, to, dtls.WithInsecureSkipVerify(true))
	harness.Check(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	harness.Check(c.t, conn.HandshakeContext(c.t.Context()))
	c.joinOnStream(&segmentStream{ReadWriter: conn})
}

func (c *farClient) joinOverPlainUDP() {
	socket, to := c.openSocket(c.node.UDP)
	conn, id := connectedSocket{socket, to}, make([]byte, 8)
	_, err := conn.Write(id)
	harness.Check(c.t, err)
	_, err = conn.Read(id)
	harness.Check(c.t, err)
	c.joinOnStream(&segmentStream{ReadWriter: conn, id: id})
}

func (c *farClient) openSocket(nodeAddr string) (socket net.PacketConn, to net.Addr) {
	socket, err := c.host.ListenPacket(":0")
	harness.Check(c.t, err)
	c.t.Cleanup(func() { _ = socket.Close() })
	harness.Check(c.t, socket.SetReadDeadline(time.Now().Add(harness.Timeout)))
	return socket, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(nodeAddr))
}

func (c *farClient) dialQUIC(protocol string) *quic.Conn {
	socket, to := c.openSocket(c.node.Client)
	conn, err := quic.Dial(c.t.Context(), socket, to, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}},
		&quic.Config{EnableDatagrams: true, EnableStreamResetPartialDelivery: true, RequireStreamCreditRelease: true})
	harness.Check(c.t, err)
	c.t.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	return conn
}

func (c *farClient) joinOnStream(stream io.ReadWriter) {
	body := wire.ConnectBody{Next: 1, Room: []byte("hall"), Token: []byte(c.token)}
	rand.Read(body.Client[:])
	_, err := stream.Write(wire.AppendFrame(wire.AppendHello(nil, wire.OurHello()), &wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}))
	harness.Check(c.t, err)

	var received []byte
	var first wire.Frame
	for b, size := make([]byte, 2048), 0; size == 0; {
		n, err := stream.Read(b)
		harness.Check(c.t, err)
		received = append(received, b[:n]...)
		size, err = first.DecodeFirst(received[min(wire.HelloSize, len(received)):])
		harness.Check(c.t, err)
	}
	if first.Type != wire.Connected {
		c.t.Fatalf("the node sent %+v", first)
	}
}

type connectedSocket struct {
	net.PacketConn
	to net.Addr
}

func (s connectedSocket) Write(b []byte) (int, error) { return s.WriteTo(b, s.to) }

func (s connectedSocket) Read(b []byte) (int, error) {
	n, _, err := s.ReadFrom(b)
	return n, err
}

// segmentStream is the start of the UDP port's reliable stream, for one write on a network without loss.
type segmentStream struct {
	io.ReadWriter
	id       []byte // empty with DTLS
	received uint64
}

const segmentHeaderSize = 1 + 8 + 8

func (s *segmentStream) Write(b []byte) (int, error) {
	header := [segmentHeaderSize]byte{1}
	return s.ReadWriter.Write(slices.Concat(s.id, header[:], b))
}

func (s *segmentStream) Read(b []byte) (int, error) {
	n, err := s.ReadWriter.Read(b)
	if err != nil {
		return 0, err
	}
	segment := b[len(s.id):n]
	if offset := binary.BigEndian.Uint64(segment[9:]); offset != s.received {
		return 0, nil
	}
	n = copy(b, segment[segmentHeaderSize:])
	s.received += uint64(n)
	return n, nil
}
