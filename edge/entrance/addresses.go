package entrance

import (
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/network/forwarded"
)

// proxyWarningInterval is long, because any client can send the header.
const proxyWarningInterval = 10 * time.Minute

// AddressConfig has the rules for the addresses of clients.
type AddressConfig struct {
	ProxyFrom      []netip.Prefix // the networks that are trusted to report the addresses of clients
	ConnsPerIP     int            // the places of one IPv4 address or IPv6 /64; zero means unlimited
	ExemptLoopback bool           // loopback addresses have no limits
}

// Addresses finds the address of a client, and counts the connections and requests of each. It is safe for concurrent use.
type Addresses struct {
	cfg          AddressConfig       // never changes
	places       ratelimit.AddrQuota // has no exempt address
	proxyWarning *loglimit.Logger    // never nil
}

// NewAddresses returns Addresses without a taken place.
func NewAddresses(cfg AddressConfig, log *slog.Logger) *Addresses {
	return &Addresses{cfg: cfg, proxyWarning: loglimit.New(log, proxyWarningInterval)}
}

// IsProxy reports whether addr is trusted to report the addresses of clients.
func (a *Addresses) IsProxy(addr netip.Addr) bool { return ratelimit.Contains(a.cfg.ProxyFrom, addr) }

// IsExempt reports whether the limits of an address do not apply to addr.
func (a *Addresses) IsExempt(addr netip.Addr) bool {
	return !addr.IsValid() || a.cfg.ExemptLoopback && addr.IsLoopback()
}

// Acquire takes a place of addr, and returns false if it has none left. An exempt address needs none.
func (a *Addresses) Acquire(addr netip.Addr) bool {
	if a.IsExempt(addr) {
		return true
	}
	return a.places.Acquire(addr, a.cfg.ConnsPerIP)
}

// Release frees the place that Acquire has taken, if any.
func (a *Addresses) Release(addr netip.Addr) { a.places.Release(addr) }

// Limit returns the number of places of each address.
func (a *Addresses) Limit() int { return a.cfg.ConnsPerIP }

// Len returns the number of addresses and subnets that use a place.
func (a *Addresses) Len() int { return a.places.Len() }

// Client returns the address that a trusted proxy reports in these headers, or else source. The warning about another peer omits the
// header's value, which that peer controls.
func (a *Addresses) Client(source netip.Addr, xForwardedFor, forwardedLines []string) netip.Addr {
	if len(xForwardedFor)+len(forwardedLines) > 0 && !a.IsProxy(source) {
		a.proxyWarning.Warn("ignoring X-Forwarded-For or Forwarded from a peer outside --proxy-from, so its users share the limits of one address; "+
			"if the peer is your proxy, add it to --proxy-from and set --proxy-protocol to tcp or none", "peer", source.String())
	}
	return forwarded.ClientAddr(source, a.IsProxy, xForwardedFor, forwardedLines)
}

// Peer describes the client of a request on conn, and believes the headers of a trusted proxy. source is the address from the
// connection's PROXY header, or else that of its other end.
func (a *Addresses) Peer(conn net.Conn, source netip.Addr, header http.Header) gateway.Peer {
	_, isTLS := conn.(*tls.Conn)
	peer := gateway.Peer{
		Addr: a.Client(source, header["X-Forwarded-For"], header["Forwarded"]), Local: ratelimit.Addr(conn.LocalAddr()), Secure: isTLS,
		ViaProxy: a.IsProxy(source) && source == ratelimit.Addr(conn.RemoteAddr()),
	}
	if peer.ViaProxy {
		if scheme := forwarded.ParseOrigin(header).Scheme; scheme != "" {
			peer.Secure = scheme == "https" || scheme == "wss"
		}
	}
	return peer
}
