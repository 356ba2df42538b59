package client

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// isForHandshake reports whether a request that the HTTP server has read is a WebSocket upgrade or meant for a room.
func (s *Server) isForHandshake(r *http.Request) bool {
	host, path, query := http1.SplitTarget([]byte(r.RequestURI))
	if host == nil {
		host = []byte(r.Host)
	}
	_, forRoom := s.sites.Find(host, path, query)
	return forRoom || slices.ContainsFunc(r.Header["Upgrade"], func(value string) bool { return http1.HasToken([]byte(value), "websocket") })
}

// takeBack takes the connection back from the HTTP server, and starts a new handshake that reads the request again. The client
// then has the same code path and the same memory use as one whose first request this was.
func (c *httpConn) takeBack(w http.ResponseWriter, r *http.Request) {
	_, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	old := c.handshake
	hs := &handshake{
		srv: old.srv, pc: old.pc, nc: old.nc, sourceAddr: old.sourceAddr, addr: old.addr, acceptedAt: time.Now(),
	}
	if !hs.srv.addHandshake(hs, old) {
		_ = c.Close()
		return
	}
	hs.rd = pipe.NewReader(hs.nc, handshakeBufferSize)
	hs.rd.Unread(c.buffered)
	hs.rd.Unread(encodeRequest(r, rw.Reader))
	go hs.run(c.ctx, (*handshake).serveHead)
}

// encodeRequest returns the head of r, followed by the bytes that the HTTP server has read beyond it.
func encodeRequest(r *http.Request, rest *bufio.Reader) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s %s\r\nHost: %s\r\n", r.Method, r.RequestURI, r.Proto, r.Host)
	for _, coding := range r.TransferEncoding { // net/http hides a Content-Length beside it, after which RFC 9112 §6.1 requires a close
		fmt.Fprintf(&b, "Transfer-Encoding: %s\r\nConnection: close\r\n", coding)
	}
	_ = r.Header.Write(&b) // writes to a Buffer never fail
	b.WriteString("\r\n")
	pipelined, _ := rest.Peek(rest.Buffered())
	return append(b.Bytes(), pipelined...)
}
