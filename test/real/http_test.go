//go:build e2e

package real

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// entrance is one way to address a room.
type entrance struct {
	name, host, prefix string
	needsToken         bool
}

var (
	roomPath   = entrance{"room path", sharedHost, "/room/hall", true}
	tokenRoute = entrance{"route with tokens", "tokens.web.test", "", true}
	loginRoute = entrance{"route with the server's login", "login.web.test", "", false}
	entrances  = []entrance{roomPath, tokenRoute, loginRoute}
)

// trustedProxyIP is the address from which the nodes and Caddy believe X-Forwarded headers.
const trustedProxyIP = "127.0.0.2"

// Rule web.3: A request and its response change only as documented.
//
// Each probe goes to one server directly, through Caddy, and through two nodes and an agent. Whatever is not the same on all three
// ways needs a row in the documentation or in caddyChanges, and each documented row needs a probe that shows it.
func TestHTTPDiffersOnlyAsDocumented(t *testing.T) {
	// Not parallel, because it keeps the processors busy, and other tests would miss their heartbeats.
	testenv.NeedTools(t, "caddy")
	table := readDifferences(t)
	cluster := startWebCluster(t, "--proxy-from", trustedProxyIP+"/32", "--proxy-protocol", "none", "--limit-bytes-per-client", "0")
	server := startProbeServer(t, cluster.pemFile)
	caddyAddr := startCaddy(t, cluster.pemFile, server.plainAddr)
	app, token := cluster.addApp(t, "http://"+server.plainAddr)
	cluster.addRoute(t, app, tokenRoute.host, "--default-room", "hall", "--room", "path:/rooms/{room},header:X-Room")
	cluster.addRoute(t, app, loginRoute.host, "--default-room", "hall", "--room", "header:X-Room", "--login", "server")
	neighbour, _ := cluster.addApp(t, "http://"+server.plainAddr) // a cookie for web.test would reach its host
	cluster.addRoute(t, neighbour, "neighbour.web.test", "--default-room", "hall")

	notRun := 0 // because of -run
	for _, at := range entrances {
		for _, version := range []int{1, 2} {
			base := probeClient{server: server, roots: cluster.roots, version: version, token: token}
			direct := base.to(t, server.tlsAddr, entrance{host: at.host})
			caddy := base.to(t, caddyAddr, entrance{host: at.host})
			nodes := base.to(t, cluster.entry.Client, at)
			for _, p := range probesFor(version) {
				notRun++
				t.Run(fmt.Sprintf("%s/HTTP%d/%s", at.name, version, p.name), func(t *testing.T) {
					notRun--
					got := nodes.observe(t, p)
					got.expect(t, p.want)
					got.expect(t, p.wantAt[at])
					for _, d := range compare(direct.observe(t, p), caddy.observe(t, p), got) {
						if !table.explain(at, p, d) {
							t.Errorf("the table lacks %v", d)
						}
					}
				})
			}
		}
	}
	if notRun == 0 {
		table.expectAllSeen(t)
	}
}

const caddyfile = `{
	admin off
	auto_https off
	ocsp_stapling off
	servers {
		protocols h1 h2
	}
}
https://:8443 {
	bind %[1]s
	tls %[2]s %[2]s
	reverse_proxy %[3]s {
		trusted_proxies ` + trustedProxyIP + `
	}
}
`

// startCaddy returns the address of a Caddy that passes every host to upstream.
func startCaddy(t *testing.T, pemFile, upstream string) string {
	ip := harness.NewIP()
	cmd := exec.Command("caddy", "run", "--adapter", "caddyfile", "--config", "-")
	cmd.Env = []string{"HOME=" + t.TempDir()}
	cmd.Stdin = strings.NewReader(fmt.Sprintf(caddyfile, ip, pemFile, upstream))
	process := harness.Start(t, "caddy", cmd, nil)
	harness.WaitFor(t, "Caddy to listen", func() bool {
		if !process.Running() {
			t.Fatal("Caddy has exited")
		}
		conn, err := net.Dial("tcp", ip+":8443")
		return err == nil && conn.Close() == nil
	})
	return ip + ":8443"
}
