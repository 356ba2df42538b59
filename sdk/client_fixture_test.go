package sdk

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// fakeNode accepts native clients over WebSocket, TCP or QUIC.
type fakeNode struct {
	ln      net.Listener
	web     bool
	clients chan *nodeClient
}

// nodeClient is the node's side of a client connection.
type nodeClient struct {
	t       testing.TB
	nc      net.Conn
	web     bool
	in      frameReader
	body    wire.ConnectBody
	resumed bool
	path    string
}

func newFakeNode(t testing.TB, web bool) *fakeNode {
	return serveNode(t, memnet.Listen(t), web)
}

func serveNode(t testing.TB, ln net.Listener, web bool) *fakeNode {
	n := &fakeNode{ln: ln, web: web, clients: make(chan *nodeClient, 16)}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var open []net.Conn
	wg.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			open = append(open, nc)
			mu.Unlock()
			wg.Go(func() {
				peer := &nodeClient{t: t, nc: nc, web: web}
				if peer.readHandshake() == nil {
					n.clients <- peer
				}
			})
		}
	})
	t.Cleanup(func() {
		ln.Close()
		mu.Lock()
		for _, nc := range open {
			nc.Close()
		}
		mu.Unlock()
		wg.Wait()
	})
	return n
}

func (n *fakeNode) addr() string {
	scheme := "tcp://"
	if n.web {
		scheme = "ws://"
	} else if n.ln.Addr().Network() == "udp" {
		scheme = "quic://"
	}
	return scheme + n.ln.Addr().String()
}

// nextClient waits for the next client that has sent Connect.
func (n *fakeNode) nextClient(t testing.TB) *nodeClient {
	t.Helper()
	return testenv.Receive(t, n.clients, "no client connected")
}

func (peer *nodeClient) readHandshake() error {
	peer.in.t = dial.OverConn(peer.nc)
	if peer.web {
		up := ws.Upgrader{
			Protocol:  func(p []byte) bool { return string(p) == "trunkline.v1" },
			OnRequest: func(uri []byte) error { peer.path = string(uri); return nil },
		}
		if _, err := up.Upgrade(peer.nc); err != nil {
			return err
		}
		peer.in.t = &wsServerTransport{peer.in.t, peer.nc}
	}
	if _, err := peer.in.readHello(); err != nil {
		return err
	}
	var f wire.Frame
	if err := peer.in.readFrame(&f); err != nil {
		return err
	}
	peer.resumed = f.Flags&wire.Resumed != 0
	payload := append([]byte(nil), f.Payload...)
	return peer.body.Decode(payload)
}

type wsServerTransport struct {
	dial.Transport
	nc net.Conn
}

func (w *wsServerTransport) Receive(b []byte) ([]byte, error) {
	data, _, err := wsutil.ReadClientData(w.nc)
	return append(b, data...), err
}

func (w *wsServerTransport) Send(b []byte) error { return wsutil.WriteServerBinary(w.nc, b) }

// accept completes the handshake. The client's sequence numbers start at next, and the node's sequence numbers start at
// down.
func (peer *nodeClient) accept(next, down uint64) {
	body := wire.ConnectedBody{Room: 5, Next: next, Down: down}
	hello, _ := wire.OurHello().Negotiate(wire.OurHello())
	b := wire.AppendHello(nil, hello)
	peer.write(wire.AppendFrame(b, &wire.Frame{Type: wire.Connected, Payload: body.Append(nil)}))
}

// reject fails the handshake with a close code.
func (peer *nodeClient) reject(code wire.Code, reason string) {
	b := wire.AppendHello(nil, wire.OurHello())
	peer.write(wire.AppendFrame(b, &wire.Frame{Type: wire.Close, Code: code, Payload: []byte(reason)}))
}

func (peer *nodeClient) write(b []byte) { _ = peer.in.t.Send(b) }

func (peer *nodeClient) send(all ...wire.Frame) {
	var b []byte
	for i := range all {
		b = wire.AppendFrame(b, &all[i])
	}
	peer.write(b)
}

// readFrame answers heartbeats, and returns the next other frame.
func (peer *nodeClient) readFrame() wire.Frame {
	peer.t.Helper()
	var f wire.Frame
	_ = peer.nc.SetReadDeadline(time.Now().Add(testTimeout))
	if err := peer.in.readFrame(&f); err != nil {
		peer.t.Fatalf("client's next frame: %v", err)
	}
	if f.Type == wire.Heartbeat {
		peer.send(wire.Frame{Type: wire.HeartbeatAck, Seq: f.Seq})
		return peer.readFrame()
	}
	return f
}

// readMessage reads and reassembles the client's message with sequence number seq.
func (peer *nodeClient) readMessage(seq uint64) []byte {
	peer.t.Helper()
	var whole []byte
	for {
		f := peer.readFrame()
		if f.Type != wire.Data || f.Seq != seq {
			peer.t.Fatalf("%v %d instead of data %d", f.Type, f.Seq, seq)
		}
		if whole = append(whole, f.Payload...); f.Flags&wire.More == 0 {
			return whole
		}
	}
}
