package world

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// DirectServer is the game without Trunkline: a server with TLS on the host of a region's backends, to which players connect themselves.
type DirectServer struct {
	world      *World
	name, addr string
}

// StartDirectServer may be called once for each region.
func (w *World) StartDirectServer(r *Region) (*DirectServer, error) {
	s := &DirectServer{world: w, name: r.Name, addr: r.backends.Addr.String() + ":8443"}
	ln, err := r.backends.Listen(s.addr)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: http.HandlerFunc(s.serve)}
	context.AfterFunc(w.running, func() { server.Close() })
	w.goroutines.Go(func() { _ = server.ServeTLS(ln, w.certFile, w.keyFile) }) // a player notices a failure
	return s, nil
}

func (s *DirectServer) serve(w http.ResponseWriter, req *http.Request) {
	if req.Header.Get("Upgrade") == "" {
		answerRequest(w, req, s.name)
		return
	}
	conn, _, _, err := ws.UpgradeHTTP(req, w)
	if err != nil {
		return
	}
	ctx, cancel := context.WithCancel(s.world.running)
	defer cancel()
	context.AfterFunc(ctx, func() { conn.Close() })
	send := frameSender(conn, false)
	for err = send([]byte("hello " + s.name)); err == nil; {
		var message []byte
		message, err = wsutil.ReadClientBinary(conn)
		if err != nil {
			return
		}
		if string(message) == "tick" {
			go sendTicks(ctx, send)
		} else {
			err = send(fmt.Appendf(nil, "%s %s", message, s.name))
		}
	}
}

func sendTicks(ctx context.Context, send func([]byte) error) {
	for next := time.Now(); chans.Sleep(ctx, time.Until(next)); next = next.Add(TickInterval) { // the rate of ticks
		if send(tickMessage()) != nil {
			return
		}
	}
}

// frameSender returns a function that sends a message with one write, and is safe for concurrent use.
func frameSender(conn net.Conn, masked bool) func([]byte) error {
	var mu sync.Mutex
	return func(message []byte) error {
		frame := ws.NewBinaryFrame(message)
		if masked {
			frame = ws.MaskFrame(frame)
		}
		mu.Lock()
		defer mu.Unlock()
		_, err := conn.Write(ws.MustCompileFrame(frame))
		return err
	}
}

// Join connects a player of a region, and waits for the first message.
func (s *DirectServer) Join(ctx context.Context, r *Region) (*Player, error) {
	dialer := ws.Dialer{NetDial: r.players.Dial, TLSConfig: &tls.Config{RootCAs: s.world.roots}, Timeout: timeout}
	conn, early, _, err := dialer.Dial(ctx, "wss://"+s.addr)
	if err != nil {
		return nil, err
	}
	if early == nil {
		early = bufio.NewReader(conn)
	}
	p := s.world.newPlayer()
	p.send = frameSender(conn, true)
	context.AfterFunc(p.running, func() { conn.Close() })
	s.world.goroutines.Go(func() {
		for {
			message, err := wsutil.ReadServerBinary(struct {
				io.Reader
				io.Writer
			}{early, conn})
			if err != nil {
				p.end(err)
				return
			}
			p.receive(message)
		}
	})
	return p.waitForHello(ctx)
}

// Download fetches size bytes for a player of a region, on a new connection.
func (s *DirectServer) Download(ctx context.Context, r *Region, size int) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://%s/?size=%d", s.addr, size), nil)
	if err != nil {
		return err
	}
	_, err = download(s.world.newHTTPClient(r), req, size)
	return err
}
