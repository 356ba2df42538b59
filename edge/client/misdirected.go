package client

import (
	"net/http"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/hostroute"
)

var problemMisdirected = &gateway.Problem{
	Status: http.StatusMisdirectedRequest, Code: "misdirected", Message: "The connection was opened for another host. Send the request on a new one.",
}

// isMisdirected reports whether a browser has reused the connection for another server, which has the node's address and certificate
// (RFC 9113 §9.1.1). Status 421 makes it open a new connection, which a load balancer can route by its name. An HTTP proxy sends
// all hosts over one connection on purpose, and would pass that status on.
func (c *httpConn) isMisdirected(r *http.Request) bool {
	mayBeOtherSite := c.handshake.srv.deps.MayBeOtherSite
	if c.http2 == nil || mayBeOtherSite == nil || c.tlsState.ServerName == "" {
		return false
	}
	isForwarded := r.Header["X-Forwarded-For"] != nil || r.Header["Forwarded"] != nil
	return !isForwarded && hostroute.HostOf(r.Host) != hostroute.HostOf(c.tlsState.ServerName) && mayBeOtherSite(r.Host)
}
