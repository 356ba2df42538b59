package agent

import (
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"

	"github.com/trunkline-edge/trunkline/internal/network/neterr"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file finds out whether a room's process has read a request or an upgrade that it has not answered. Such a request may be why
// the process crashes, so no later process gets it. Otherwise one request would crash them all, and ban its room.
//
// The system resets the connections on which a process has left data unread, and closes the others in order.

var errProcessCrashed = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The room's process crashed before it answered; see the agent's log"}

// crashReason returns the close error for a client whose request the process s had read before it ended. The error says that the process
// hung, ran out of memory, or else crashed.
func (s *upstream) crashReason() *sdk.CloseError {
	switch {
	case s.hang.gaveUp.Load():
		return errServerHung
	case s.isOutOfMemory.Load():
		return errOutOfMemory
	}
	return errProcessCrashed
}

// isUpgradeLeftOpen reports whether the result of dialServer means that the server may have read the upgrade, and has not answered. That
// holds for each failure without an answer, except a failed connect, a reset and a broken pipe.
func isUpgradeLeftOpen(err error) bool {
	return !isAnswer(err) && !isUnreached(err) && !errors.Is(err, neterr.ConnReset) && !errors.Is(err, neterr.BrokenPipe)
}

// roundTripWithReceipt sends a request like upstream.roundTrip. After a failure, it sets x.wasRead if the process may have read the
// request on any of the connections that were tried. The error alone does not show that: if a reused connection breaks, the transport
// tries another one, and reports only that the port is closed.
func (x *exchange) roundTripWithReceipt(req *http.Request) (*http.Response, error) {
	var conns []*httpConn
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { // for HTTP/1, it runs in this goroutine
		conn := httpConnOf(info.Conn)
		conn.hasDelivered.Store(false)
		conns = append(conns, conn)
	}}

	response, err := x.server.roundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
	if err != nil {
		hasBody := req.ContentLength > 0 && isReadOnly(req) // the process may have read the head, and have left only the body
		x.wasRead = x.wasRead || slices.ContainsFunc(conns, func(c *httpConn) bool { return hasBody || c.hasDelivered.Load() })
	}
	return response, err
}
