package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/server/bots"
	"github.com/trunkline-edge/trunkline/wire"
)

// warnOfMistypedSecret warns if a backend's app was created by neither the node nor an operator.
func (n *node) warnOfMistypedSecret(app wire.AppID) {
	if entry, _ := n.cluster.Table().App(app); !entry.Listed {
		n.warnings.Log(slog.LevelWarn, "secret "+app.String(),
			"a backend of another app has attached; to serve the dev app, use the secret that 'trunkline dev' printed", "app", app.String())
	}
}

// devTokens warns of clients' mistakes while it verifies their tokens. Joins and creates over all transports pass through it.
type devTokens struct {
	*auth.Tokens
	node *node
}

// clientTokens returns the verifier for the tokens that clients present.
func (n *node) clientTokens() api.Tokens {
	if n.dev == nil {
		return n.tokens
	}
	return devTokens{n.tokens, n}
}

func (d devTokens) Verify(token []byte) (auth.Verified, error) {
	claims, err := d.Tokens.Verify(token)
	if errors.Is(err, auth.RefusedKey) || errors.Is(err, auth.RefusedSignature) {
		d.node.warnings.Warn("a client's token is from an earlier run, or was issued with another secret; " +
			"log in again, and use --data-dir to keep logins across restarts")
	} else if app, parseErr := wire.ParseAppID(claims.App); err == nil && parseErr == nil {
		d.node.warnOfMissingBackend(app)
	}
	return claims, err
}

func (n *node) warnOfMissingBackend(app wire.AppID) {
	isLive := func(b placement.Backend) bool { return !b.Gone }
	switch {
	case app == bots.App || slices.ContainsFunc(n.cluster.Table().Backends(app), isLive):
	case app == wire.AppIDOf(DevSecret):
		n.warnings.Warn("a client is waiting, but the dev app has no backend; start a backend, such as " +
			"'node examples/chat/backend.mjs " + localAddr(n.sockets.addr("tunnel")) + "'")
	default:
		n.warnings.Warn("a client is waiting, but its app has no backend; start a backend, or use the app ID that 'trunkline dev' printed",
			"app", app.String())
	}
}

// warnOfWrongPort reports that the listener at local has received another listener's protocol. Only dev nodes log the warning,
// because port scanners would trigger it on a public node.
func (n *node) warnOfWrongPort(local net.Addr) {
	if n.dev == nil {
		return
	}
	n.warnings.Warn(fmt.Sprintf("a program connected to the wrong port %s; connect backends to %s and clients to %s, or open %s",
		portOf(local.String()), localAddr(n.sockets.addr("tunnel")), localAddr(n.sockets.addr("client")), consoleURL(n.sockets.addr("admin"))))
}

// notForAdminPort matches the first bytes of a native, legacy or TLS connection, and the HTTP requests of client SDKs.
var notForAdminPort = regexp.MustCompile(`^(` + wire.Magic + `|[{\x00\x16]|[A-Z]+ /(connect/|[0-9a-f]{64}))`)

// devAdminListener detects clients and backends that connect to the plain admin port.
type devAdminListener struct {
	net.Listener
	onWrongPort func(local net.Addr)
}

func (l devAdminListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &devAdminConn{Conn: c, onWrongPort: l.onWrongPort}, nil
}

type devAdminConn struct {
	net.Conn
	onWrongPort func(local net.Addr)
	inspected   bool
}

func (c *devAdminConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.inspected && notForAdminPort.Match(b[:n]) {
		c.onWrongPort(c.LocalAddr())
	}
	c.inspected = true
	return n, err
}

// clientHandler returns the HTTP handler of the client port. A dev node redirects local browsers from "/" to the console.
func (n *node) clientHandler() http.Handler {
	if n.dev == nil {
		return n.endpoints
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		remote, _ := netip.ParseAddrPort(r.RemoteAddr)
		if r.URL.Path == "/" && r.Header.Get("Sec-Fetch-Mode") == "navigate" && remote.Addr().IsLoopback() {
			http.Redirect(w, r, consoleURL(n.sockets.addr("admin")), http.StatusFound)
			return
		}
		n.endpoints.ServeHTTP(w, r)
	})
}
