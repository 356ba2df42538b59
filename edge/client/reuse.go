package client

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

// takeBack takes the connection back from the HTTP server, and starts a new handshake that reads the upgrade again. The client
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
	hs.pc.SetLimits(hs.srv.pipeOptions(hs.srv.cfg.Stall))
	hs.pc.TakeSlot(hs.srv.deps.Slots)
	go hs.run(c.ctx, (*handshake).serveLaterUpgrade)
}

func (hs *handshake) serveLaterUpgrade(ctx context.Context) {
	var h http1.Request
	b := hs.rd.Buffered()
	if raw := b[:http1.HeadEnd(b, 0)]; h.ParseUpgrade(raw) {
		hs.serveUpgrade(ctx, &h, raw)
		return
	}
	hs.countFailure("bad_request")
	hs.rejectHTTP(http.StatusBadRequest, "bad_request", "")
}

// encodeRequest returns the head of r, followed by the bytes that the HTTP server has read beyond it.
func encodeRequest(r *http.Request, rest *bufio.Reader) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s %s\r\nHost: %s\r\n", r.Method, r.RequestURI, r.Proto, r.Host)
	for _, coding := range r.TransferEncoding {
		fmt.Fprintf(&b, "Transfer-Encoding: %s\r\n", coding)
	}
	_ = r.Header.Write(&b) // writes to a Buffer never fail
	b.WriteString("\r\n")
	pipelined, _ := rest.Peek(rest.Buffered())
	return append(b.Bytes(), pipelined...)
}
