package client

import (
	"net/netip"
	"time"
)

// proxyWarningInterval is long, because any client can send the header.
const proxyWarningInterval = 10 * time.Minute

// warnOfUntrustedProxy logs that a peer outside Config.ProxyFrom has reported a client's address. The line omits the header's
// value, which the peer controls.
func (s *Server) warnOfUntrustedProxy(peer netip.Addr) {
	s.proxyWarning.Warn("ignoring X-Forwarded-For or Forwarded from a peer outside --proxy-from, so its users share the limits of one address; "+
		"if the peer is your proxy, add it to --proxy-from and set --proxy-protocol to tcp or none", "peer", peer.String())
}
