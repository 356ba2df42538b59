package client

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/netip"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/edge/http1"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/internal/websocket"
	"github.com/trunkline-edge/trunkline/wire"
)

// Tunnels takes over the connections of backends that open their tunnel as a WebSocket.
type Tunnels interface {
	// AcceptsTunnel reports whether the node takes new backends now.
	AcceptsTunnel(remote net.Addr) bool
	// AdoptTunnel serves a tunnel on nc, which has a pipe.Conn underneath and meets the node's requirements for TLS. It does not block.
	AdoptTunnel(nc net.Conn)
}

func (s *Server) isTunnelPath(path []byte) bool {
	return string(path) == wire.TunnelPath || string(path) == s.cfg.PathPrefix+wire.TunnelPath
}

// upgradeForTunnel passes a backend's WebSocket to Deps.Tunnels. From then on it counts as a tunnel, and not as a client.
func (hs *handshake) upgradeForTunnel(h *http1.Request, raw []byte) {
	reject := func(status int, code, message string) {
		hs.countFailure("tunnel")
		hs.rejectHTTP(status, code, message)
	}
	tunnels, remote := hs.srv.deps.Tunnels, hs.pc.RemoteAddr()
	if hs.addr != hs.peerAddr() {
		remote = net.TCPAddrFromAddrPort(netip.AddrPortFrom(hs.addr, 0))
	}
	switch {
	case tunnels == nil:
		reject(http.StatusForbidden, "forbidden", "Tunnels on the client port are disabled; start the node with --client-port-tunnels on.")
	case !http1.HasToken([]byte(h.List("Sec-WebSocket-Protocol")), wire.TunnelSubprotocol):
		reject(http.StatusBadRequest, "bad_request", "A tunnel needs the subprotocol "+wire.TunnelSubprotocol+".")
	case len(h.Values("Origin")) > 0: // any page could otherwise run a backend on a node that only its visitor can reach
		reject(http.StatusForbidden, "forbidden", "A browser cannot open a tunnel.")
	case !hs.protectsSecret(h):
		reject(http.StatusBadRequest, "tls_required", "A tunnel from this network requires TLS (--plain-from). Connect with wss://.")
	case !tunnels.AcceptsTunnel(remote):
		reject(http.StatusServiceUnavailable, "not_ready", "The node takes no backends now. Try another node.")
	default:
		hs.passToTunnels(raw, remote)
	}
}

func (hs *handshake) passToTunnels(raw []byte, remote net.Addr) {
	hs.pc.Simulated().Exempt() // a proxy may have used the connection for a client's request
	if _, ok := hs.switchProtocols(raw, wire.TunnelSubprotocol, ""); !ok {
		return
	}
	input := io.MultiReader(bytes.NewReader(bytes.Clone(hs.rd.Buffered()[len(raw):])), hs.nc)
	hs.pc.ReleaseSlot()
	hs.srv.halfOpen.Remove(hs)
	hs.unregister()
	hs.srv.deps.Tunnels.AdoptTunnel(tunnelConn{websocket.NewStream(hs.nc, input, ws.StateServerSide), remote})
	hs.handedOver = true
	hs.srv.connClosed(hs.addr)
}

// protectsSecret reports whether each hop that the node knows of has TLS, or comes from Config.PlainFrom.
func (hs *handshake) protectsSecret(h *http1.Request) bool {
	plainFrom, scheme := hs.srv.cfg.PlainFrom, forwardedScheme(h)
	if hs.srv.addresses.IsProxy(hs.peerAddr()) && (scheme == "http" || scheme == "ws") && !ratelimit.Contains(plainFrom, hs.addr) {
		return false
	}
	return hs.nc != net.Conn(hs.pc) || ratelimit.Contains(plainFrom, hs.peerAddr())
}

// tunnelConn has the backend's own address, even behind a trusted proxy.
type tunnelConn struct {
	*websocket.Stream
	remote net.Addr
}

func (c tunnelConn) RemoteAddr() net.Addr { return c.remote }
