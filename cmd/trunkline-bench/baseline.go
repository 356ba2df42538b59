package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	_ "net/http/pprof" // serves the same profiling endpoints as a node's admin port
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/quic-go/quic-go"

	"github.com/trunkline-edge/trunkline/internal/network/quicsize"
	"github.com/trunkline-edge/trunkline/internal/network/websocket"
)

func baselineRow(tr transport, broadcast bool, measure measureFunc) *row {
	return targetRow("bare server, "+tr.name, measure, func(ctx context.Context, e *environment) (*target, error) {
		return e.startBaseline(ctx, tr, broadcast)
	})
}

// baselineCommand runs a bare server without tokens, rooms or a backend, which echoes, broadcasts or ticks over the chosen protocol.
// Measuring this server shows the cost of the transport alone.
type baselineCommand struct {
	Protocol  string `arg:"" enum:"websocket,tcp,quic,http,uploads,tick"`
	TLS       bool
	Broadcast bool // applies only to WebSocket

	mu      sync.Mutex
	clients []net.Conn // recipients of broadcasts
	newest  *bareRoom  // the room that the next client of the protocol tick enters, unless it is full
}

// baselineInfo is the JSON line that a baseline server prints when it is ready: its address, its admin URL and its certificate.
type baselineInfo struct {
	Addr        string
	AdminURL    string
	Certificate []byte // PEM-encoded
}

func (b *baselineCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	cert, err := selfSignedCertificate()
	if err != nil {
		return err
	}

	admin, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go http.Serve(admin, nil)

	ready := func(addr net.Addr) {
		json.NewEncoder(out).Encode(baselineInfo{
			Addr:        addr.String(),
			AdminURL:    "http://" + admin.Addr().String(),
			Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}),
		})
	}

	cfg := &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{nativeALPN}}
	if b.Protocol == "quic" {
		return serveQUIC(ctx, cfg, ready)
	}
	return b.serveTCP(cfg, ready)
}

func (b *baselineCommand) serveTCP(cfg *tls.Config, ready func(net.Addr)) error {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	if b.TLS {
		ln = tls.NewListener(ln, cfg)
	}
	ready(ln.Addr())

	switch b.Protocol {
	case "http":
		return http.Serve(ln, http.HandlerFunc(echoRequest))
	case "uploads":
		return http.Serve(ln, http.HandlerFunc(b.serveUpload))
	}

	for {
		nc, err := ln.Accept()
		if err != nil {
			return err
		}
		switch b.Protocol {
		case "websocket":
			go b.echoWebSocket(nc)
		case "tick":
			go b.tickWebSocket(nc)
		default:
			go echoStream(nc)
		}
	}
}

func (b *baselineCommand) echoWebSocket(nc net.Conn) {
	defer nc.Close()
	if _, err := ws.Upgrade(nc); err == nil {
		b.echoMessages(nc)
	}
}

// echoMessages echoes the messages of an open WebSocket until it fails, or with Broadcast sends them to all clients. Like a node, it
// batches all messages from one read into a single write.
func (b *baselineCommand) echoMessages(nc net.Conn) {
	c := newConn(nc, true)
	c.server = true
	flush := c.flush
	if b.Broadcast {
		b.mu.Lock()
		b.clients = append(b.clients, nc)
		b.mu.Unlock()
		flush = func() error { return b.flushToAll(c) }
	}

	echo := func(message []byte) error {
		c.out = append(websocket.AppendHeader(c.out, ws.OpBinary, len(message)), message...)
		return nil
	}
	for c.receive(echo) == nil && flush() == nil {
	}
}

func (b *baselineCommand) flushToAll(from *conn) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, nc := range b.clients {
		if _, err := nc.Write(from.out); err != nil {
			return err
		}
	}
	from.out = from.out[:0]
	return nil
}

// echoStream echoes data on s until a read or write fails, and then closes s. It avoids io.Copy, which would use splice or allocate a
// 32 KiB buffer per connection.
func echoStream(s io.ReadWriteCloser) {
	defer s.Close()
	buf := make([]byte, 4<<10)
	for {
		n, err := s.Read(buf)
		if err == nil {
			_, err = s.Write(buf[:n])
		}
		if err != nil {
			return
		}
	}
}

func serveQUIC(ctx context.Context, cfg *tls.Config, ready func(net.Addr)) error {
	ln, err := quic.ListenAddr("127.0.0.1:0", cfg, &quic.Config{EnableDatagrams: true, InitialPacketSize: quicsize.InitialPacket})
	if err != nil {
		return err
	}
	ready(ln.Addr())

	for {
		conn, err := ln.Accept(ctx)
		if err != nil {
			return err
		}
		go func() {
			if stream, err := conn.AcceptStream(ctx); err == nil {
				echoStream(stream)
			}
		}()
		go func() {
			for {
				datagram, err := conn.ReceiveDatagram(ctx)
				if err != nil || conn.SendDatagram(datagram) != nil {
					return
				}
			}
		}()
	}
}

func selfSignedCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	return selfSign(key)
}

func selfSign(key crypto.Signer) (tls.Certificate, error) {
	template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
