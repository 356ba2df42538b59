package udpport

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/dtls/v4"
	"github.com/pion/dtls/v4/pkg/protocol"

	"github.com/trunkline-edge/trunkline/internal/network/pipe"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestStreamAndDatagramsGoBothWays(t *testing.T) {
	n := startNode(t, nil)
	for _, version := range []protocol.Version{protocol.Version1_2, protocol.Version1_3} {
		s, err := connect(t, n.addr, dtls.WithMinVersion(protocol.Version1_2), dtls.WithMaxVersion(version))
		if err != nil {
			t.Fatal(err)
		}
		mustEcho(t, s, "hello")
		got := make(chan []byte, 1)
		s.OnDatagram(func(b []byte) Flusher {
			got <- bytes.Clone(b)
			return nil
		})
		sent := bytes.Repeat([]byte("x"), 1_100) // clients and nodes never send a larger datagram
		s.SendDatagram(sent)
		select {
		case b := <-got:
			if !bytes.Equal(b, sent) {
				t.Errorf("%d bytes came back", len(b))
			}
		case <-time.After(testTimeout):
			t.Error("no datagram came back")
		}
		// The long message comes last, because its packets can fill a receive queue, which would then drop the datagram.
		mustEcho(t, s, strings.Repeat("long ", 100_000))
	}
}

func TestClientOfAnotherProtocolIsRefused(t *testing.T) {
	n := startNode(t, nil)
	if _, err := connect(t, n.addr, dtls.WithSupportedProtocols("coap")); err == nil {
		t.Error("it connected")
	}
}

func captureClientHello(t *testing.T) []byte {
	t.Helper()
	trap := testnet.ListenUDP(t)
	conn, err := dtls.Client(testnet.ListenUDP(t), trap.LocalAddr(), dtls.WithInsecureSkipVerify(true), dtls.WithSupportedProtocols(Native))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = conn.Handshake()
	}()
	b := make([]byte, readBufferSize)
	size, _, err := trap.ReadFrom(b)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	<-done
	return b[:size]
}

func TestAmplificationIsAtMostThreefold(t *testing.T) {
	const handshake = 3 * time.Second // long enough to include any retransmissions
	first := captureClientHello(t)
	for name, c := range map[string]struct {
		plain bool
		send  []byte
	}{"DTLS": {false, first}, "plain": {true, make([]byte, idSize)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, func(cfg *Config) { cfg.Plain, cfg.Handshake = c.plain, handshake })
			out := testnet.ListenUDP(t)
			if _, err := out.WriteTo(c.send, n.addr); err != nil {
				t.Fatal(err)
			}
			got, b := 0, make([]byte, readBufferSize)
			_ = out.SetReadDeadline(time.Now().Add(handshake + time.Second))
			for {
				size, err := out.Read(b)
				if err != nil {
					break
				}
				got += size
			}
			t.Logf("%d bytes for %d", got, len(c.send))
			if got == 0 || got > 3*len(c.send) {
				t.Errorf("the node sent %d bytes for %d", got, len(c.send))
			}
		})
	}
}

func TestUnfinishedHandshakesAreLimitedAndKeepNoClientOut(t *testing.T) {
	const most = 20
	n := startNode(t, func(cfg *Config) { cfg.MaxHalfOpen, cfg.Handshake = most, time.Minute })
	first := captureClientHello(t)
	for range 3 * most {
		out := testnet.ListenUDP(t)
		if _, err := out.WriteTo(first, n.addr); err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, readBufferSize)); err != nil { // the node has begun the handshake
			t.Fatal(err)
		}
		if half := n.halfOpen.Len(); half > most {
			t.Fatalf("%d handshakes are unfinished", half)
		}
	}
	if got := n.count.Evicted.Load(); got != 2*most {
		t.Errorf("%d handshakes made room for others", got)
	}
	s, err := connect(t, n.addr)
	if err != nil {
		t.Fatal(err)
	}
	mustEcho(t, s, "hello")
}

func TestUnfinishedHandshakeEndsInTime(t *testing.T) {
	n := startNode(t, func(cfg *Config) { cfg.Handshake = 50 * time.Millisecond })
	if _, err := testnet.ListenUDP(t).WriteTo(captureClientHello(t), n.addr); err != nil {
		t.Fatal(err)
	}
	for n.count.Failed.Load() == 0 {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestRandomPacketsDisturbNothing(t *testing.T) {
	for name, plain := range map[string]bool{"DTLS": false, "plain": true} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, func(cfg *Config) { cfg.Plain = plain })
			var s *Stream
			if plain {
				s = startTestStream(t, plainDial(t, n))
			} else {
				var err error
				if s, err = connect(t, n.addr); err != nil {
					t.Fatal(err)
				}
			}
			mustEcho(t, s, "before")
			random, outsider, first := rand.New(rand.NewPCG(1, 2)), testnet.ListenUDP(t), captureClientHello(t)
			for i := range 3_000 {
				b := make([]byte, random.IntN(1400))
				for i := range b {
					b[i] = byte(random.Uint32())
				}
				if i%2 == 0 { // every second packet starts like a ClientHello
					copy(b, first[:random.IntN(len(first))])
				}
				out := net.PacketConn(outsider)
				_, _ = out.WriteTo(b, n.addr)
				s.conn.queue(b) // also send the garbage over an established connection
				if i%100 == 0 {
					mustEcho(t, s, "between")
				}
			}
			s.conn.queue(make([]byte, 2*readBufferSize)) // this datagram exceeds the node's read buffer
			mustEcho(t, s, "after")
		})
	}
}

func TestConnectionSurvivesANewAddress(t *testing.T) {
	n := startNode(t, nil)
	r := startRelay(t, n.addr)
	s, err := connect(t, r.in.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	mustEcho(t, s, "before")
	served := <-n.streams
	for range 3 {
		before := served.RemoteAddr().String()
		r.rebind()
		for served.RemoteAddr().String() == before {
			mustEcho(t, s, "from elsewhere")
		}
	}
}

// natRelay forwards datagrams between one client and a node, and rewrites the source address like a NAT.
type natRelay struct {
	t      *testing.T
	in     *net.UDPConn
	target *net.UDPAddr
	wg     sync.WaitGroup

	mu     sync.Mutex
	out    *net.UDPConn
	client net.Addr
}

func startRelay(t *testing.T, target *net.UDPAddr) *natRelay {
	r := &natRelay{t: t, in: testnet.ListenUDP(t), target: target}
	r.rebind()
	r.wg.Go(func() {
		b := make([]byte, readBufferSize)
		for {
			n, from, err := r.in.ReadFrom(b)
			if err != nil {
				return
			}
			r.mu.Lock()
			r.client = from
			_, _ = r.out.WriteTo(b[:n], r.target)
			r.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = r.in.Close()
		_ = r.out.Close()
		r.wg.Wait()
	})
	return r
}

// rebind changes the client's source address.
func (r *natRelay) rebind() {
	out := testnet.ListenUDP(r.t)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out != nil {
		_ = r.out.Close()
	}
	r.out = out
	r.wg.Go(func() {
		b := make([]byte, readBufferSize)
		for {
			n, err := out.Read(b)
			if err != nil {
				return
			}
			r.mu.Lock()
			client := r.client
			r.mu.Unlock()
			_, _ = r.in.WriteTo(b[:n], client)
		}
	})
}

func TestPlainClients(t *testing.T) {
	n := startNode(t, func(cfg *Config) { cfg.Plain = true })
	c := plainDial(t, n)
	s := startTestStream(t, c)
	mustEcho(t, s, strings.Repeat("long ", 10_000))

	other := plainDial(t, n) // an ID is valid for one address only
	other.id = c.id
	_, _ = other.Write(append([]byte{kindStream}, make([]byte, segmentHeaderSize)...))
	mustEcho(t, startTestStream(t, plainDial(t, n)), "hello")
	if len(n.streams) != 2 {
		t.Errorf("%d clients have connected", len(n.streams))
	}
	_ = other.Close()
}

func TestSettingsWithoutALimitAreRefused(t *testing.T) {
	for _, change := range []func(*Config){
		func(cfg *Config) { cfg.Handshake = 0 },
		func(cfg *Config) { cfg.MaxHalfOpen = 0 },
		func(cfg *Config) { cfg.WriteTimeout = 0 },
		func(cfg *Config) { cfg.Plain = false }, // DTLS requires a certificate, and there is none
	} {
		cfg := Default()
		cfg.Plain = true
		change(&cfg)
		if _, err := New(cfg, Deps{ServeNative: new(node).echo}); err == nil {
			t.Errorf("New accepts %+v", cfg)
		}
	}
}

// A single byte at a distant stream offset must not make the receiver allocate a large buffer.
func TestByteFarAheadIsDropped(t *testing.T) {
	var r receiver
	r.store(maxAhead, []byte("x"))
	if r.buf != nil {
		t.Errorf("one byte allocated a buffer of %d bytes", cap(r.buf))
	}
	r.store(maxAhead-1, []byte("x"))
	if cap(r.buf) > maxAhead || len(r.outOfOrder) != 1 {
		t.Errorf("one byte allocated a buffer of %d bytes", cap(r.buf))
	}
}

// FuzzDatagrams checks that a Stream's buffers stay bounded and its offsets stay consistent for any input.
func FuzzDatagrams(f *testing.F) {
	part := func(ack, offset byte, data string) []byte {
		b := make([]byte, segmentHeaderSize)
		b[0], b[8], b[16] = kindStream, ack, offset
		return append(b, data...)
	}
	f.Add(part(0, 0, "hello"), part(0, 7, "later"), part(0, 5, "!!"))
	f.Add(part(200, 0, ""), []byte{kindUnreliable, 1, 2}, []byte{9})
	f.Fuzz(func(t *testing.T, a, b, c []byte) {
		near, _ := newLossyPath(1)
		s := newStream(directConn{near}, time.Second, &new(Port).count.Retransmits)
		defer s.Close()
		_, _ = s.Write(make([]byte, 100))
		for _, d := range [][]byte{a, b, c, a, c, b} {
			s.handleDatagram(d)
			if len(s.in.buf) > maxUnread || len(s.in.outOfOrder) > maxSpans || s.in.next < s.in.read || s.out.acked > s.out.sent {
				t.Fatalf("after %x: %+v", d, s.in)
			}
			s.in.unread()
		}
	})
}

func TestRoundTripIsKnownAfterTheHandshake(t *testing.T) {
	n := startNode(t, nil)
	began := time.Now()
	if _, err := connect(t, n.addr); err != nil {
		t.Fatal(err)
	}
	c := pipe.NewConn(<-n.streams, pipe.Options{WriteTimeout: testTimeout})
	defer c.Close()
	if rtt, took := c.Stats().RTT, time.Since(began); rtt > took || rtt == 0 && took < time.Second {
		t.Errorf("the round trip is %v after a handshake of %v", rtt, took)
	}
}

// panickingConn panics in Write, as a bug in the stream or in the DTLS library would.
type panickingConn struct {
	net.Conn
	armed atomic.Bool
}

func (c *panickingConn) Write(b []byte) (int, error) {
	if c.armed.Load() {
		panic("bug")
	}
	return c.Conn.Write(b)
}

// Close writes too, as DTLS does to send its closing alert.
func (c *panickingConn) Close() error {
	_ = c.Conn.Close()
	_, err := c.Write(nil)
	return err
}

func TestPanicOfAUDPStreamEndsOnlyItsConnection(t *testing.T) {
	segmentAt := func(offset byte) []byte {
		b := make([]byte, segmentHeaderSize+1)
		b[0], b[segmentHeaderSize-1] = kindStream, offset
		return b
	}
	for name, trigger := range map[string]func(client net.Conn){
		"reader":                func(client net.Conn) { _, _ = client.Write(segmentAt(9)) },
		"acknowledgement timer": func(client net.Conn) { _, _ = client.Write(segmentAt(0)) },
		"retransmission timer":  func(net.Conn) {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, node := net.Pipe()
				go io.Copy(io.Discard, client)
				conn, panicked := &panickingConn{Conn: node}, make(chan any, 2)
				cfg := Default()
				cfg.Plain = true
				p, err := New(cfg, Deps{
					OnPanic: func(p any) { panicked <- p },
					ServeNative: func(_ context.Context, s *Stream) {
						if name == "retransmission timer" {
							_, _ = s.Write([]byte("never acknowledged"))
						}
						conn.armed.Store(true)
						trigger(client)
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				s := p.newStream(directConn{conn})
				go p.serveStream(t.Context(), s)
				readInto(s, conn) // returns once the connection is closed
				synctest.Wait()
				if len(panicked) == 0 {
					t.Error("the port reported no panic")
				}
			})
		})
	}
}

func TestPanicOfAUDPHandlerEndsOnlyItsConnection(t *testing.T) {
	_, node := net.Pipe()
	cfg, panics := Default(), 0
	cfg.Plain = true
	p, err := New(cfg, Deps{OnPanic: func(any) { panics++ }, ServeNative: func(context.Context, *Stream) { panic("bug") }})
	if err != nil {
		t.Fatal(err)
	}
	if p.serveStream(t.Context(), p.newStream(directConn{node})); panics != 1 {
		t.Errorf("the port reported %d panics, want 1", panics)
	}
}
