package udpport

import (
	"context"
	"net"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// A connected socket drops packets from other addresses, as a client's NAT does.
func TestPortOnAllAddressesAnswersFromTheOneThatWasCalled(t *testing.T) {
	for _, network := range []string{"udp", "udp4"} {
		for _, plain := range []bool{false, true} {
			n := startNode(t, func(cfg *Config) { cfg.Plain = plain })
			socket, err := net.ListenUDP(network, nil)
			testenv.Check(t, err)
			testenv.Serve(t, func(ctx context.Context) error { return n.Serve(ctx, socket) })

			var streams []*Stream
			for _, host := range []byte{2, 1, 3} {
				addr := &net.UDPAddr{IP: net.IPv4(127, 0, 0, host), Port: socket.LocalAddr().(*net.UDPAddr).Port}
				if plain {
					streams = append(streams, startTestStream(t, plainDial(t, &node{addr: addr})))
					continue
				}
				client, err := net.DialUDP("udp", nil, addr)
				testenv.Check(t, err)
				conn, err := dial(t, connectedSocket{client}, addr)
				testenv.Check(t, err)
				streams = append(streams, startTestStream(t, conn))
			}
			for _, s := range streams {
				mustEcho(t, s, "hello")
			}
		}
	}
}

type connectedSocket struct{ *net.UDPConn }

func (c connectedSocket) WriteTo(b []byte, _ net.Addr) (int, error) { return c.Write(b) }
