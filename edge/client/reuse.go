package client

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/edge/request"
	"github.com/trunkline-edge/trunkline/internal/pipe"
)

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

// passToHTTP lends the connection, including the bytes already read, to the server for requests.
func (hs *handshake) passToHTTP(ctx context.Context, isHTTP2 bool) {
	s := hs.srv
	hs.pc.ReleaseSlot()
	hs.enterLastMileWithRequest()
	c := s.requests.NewConn(ctx, request.Accepted{
		Pipe: hs.pc, Stream: hs.nc, Source: hs.sourceAddr, Buffered: bytes.Clone(hs.rd.Buffered()), IsHTTP2: isHTTP2, Lender: hs,
	})
	s.halfOpen.Remove(hs)
	hs.reportRTT(hs.pc.RTT())
	hs.pc.SetLimits(s.pipeOptions(max(s.cfg.Stall, s.cfg.RequestTimeout))) // the window bounds a paused download
	hs.handedOver = true
	hs.http.Store(c)
	s.requests.Serve(c)
}

// Closed implements request.Lender.
func (hs *handshake) Closed() {
	hs.unregister()
	hs.srv.connClosed(hs.addr)
}

// TakeBack implements request.Lender. A new handshake reads the upgrade.
func (hs *handshake) TakeBack(ctx context.Context, head, rest []byte) bool {
	s := hs.srv
	next := &handshake{srv: s, pc: hs.pc, nc: hs.nc, sourceAddr: hs.sourceAddr, addr: hs.addr, acceptedAt: time.Now()}
	added := s.addHandshake(next, hs)
	if !added {
		return false
	}
	next.rd = pipe.NewReader(next.nc, handshakeBufferSize)
	next.rd.Unread(rest)
	next.rd.Unread(head)
	next.pc.SetLimits(s.pipeOptions(s.cfg.Stall))
	next.pc.TakeSlot(s.deps.Slots)
	go next.run(ctx, (*handshake).serveLaterUpgrade)
	return true
}
