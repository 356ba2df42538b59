//go:build e2e

package real

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// hiddenName is a name of every proxy of startProxy. Only the forward proxy can resolve it.
const hiddenName = "edge.trunkline.onion"

// Rule web.16: A tunnel on the client port passes a forward proxy and nginx, has its real address, and follows a drain. No log
// has the proxy's password.
//
// Each tunnel passes tinyproxy and then nginx. The agent stands for the Go SDK.
func TestBackendsPassAForwardProxyAndALoadBalancer(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node", "tinyproxy", "haproxy")
	if _, err := os.Stat("node_modules"); err != nil {
		testenv.SkipOrFail(t, "the npm packages are not installed; run 'make npm'")
	}
	node, serverIP := harness.NewServe(t, append([]string{"--client-port-tunnels", "on"}, behindProxy...)...).Start(), harness.NewIP()
	startReplyServer(t, serverIP)
	balancer := startProxy(t, "nginx", node.Client)
	proxyIP := startForwardProxy(t, balancer)
	for _, program := range []string{"agent", "javascript"} {
		for _, c := range []struct{ name, proxy, port, failure string }{
			{"http", "http://ann:canary-token@" + proxyIP + ":8888", "8443", ""}, // the harness searches the logs for the password
			{"https", "https://ann:canary-token@" + proxyIP + ":8889", "8443", ""},
			{"no credentials", proxyIP + ":8888", "8443", "wants valid credentials (HTTP 407)"},
			{"wrong password", "ann:canary-token2@" + proxyIP + ":8888", "8443", "wants valid credentials"},
			{"forbidden port", "ann:canary-token@" + proxyIP + ":8888", "8444", "forbids connections to " + hiddenName + ":8444"},
		} {
			t.Run(program+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				app, addr := harness.NewApp(t.Name()), "wss://"+hiddenName+":"+c.port+"/edge"
				cmd := exec.Command("node", "firewall_backend.mjs", addr, app.Secret, balancer.CAFile)
				if program == "agent" {
					secretFile := writeTemp(t, app.Secret)
					cmd = exec.Command(harness.Binary(t), "agent", "--node", addr, "--app-secret-file", secretFile, "--ca", balancer.CAFile,
						"ws://"+serverIP+":13000/{room}")
				}
				cmd.Env = []string{"HTTPS_PROXY=" + c.proxy, "NO_PROXY=example.com"}
				backend := harness.Start(t, program, cmd, nil)
				if c.failure != "" {
					harness.WaitFor(t, "an explanation", func() bool { return strings.Contains(backend.Log(), c.failure) })
					return
				}
				var remote string
				harness.WaitFor(t, "the backend's tunnel", func() bool { // the table lists the backend first
					for _, b := range node.Backends(app) {
						remote = b.Remote
					}
					return remote != ""
				})
				if remote != proxyIP+":0" {
					t.Errorf("the node sees the backend at %s, want %s", remote, proxyIP)
				}
				client := app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + node.Client}, Room: "hall", Token: app.IssueToken(t, node, "ann")})
				large := strings.Repeat("0123456789", 50_000)
				client.SendText(t, large)
				if got := harness.WaitNext(t, "the reply", &client.Messages); !strings.HasSuffix(got, large) {
					t.Errorf("got %d bytes that do not end with the message", len(got))
				}
			})
		}
	}
}

// startForwardProxy runs tinyproxy on port 8888 of the returned address, and HAProxy on 8889 to add TLS to it. It adds that
// certificate to the balancer's CAFile.
func startForwardProxy(t *testing.T, balancer proxy) (ip string) {
	resolver, _ := filepath.Glob("/usr/lib/*/libnss_wrapper.so")
	if len(resolver) == 0 {
		testenv.SkipOrFail(t, "libnss-wrapper is not installed")
	}
	ip = harness.NewIP()
	behind, err := url.Parse(balancer.URL)
	harness.Check(t, err)
	config := fmt.Sprintf("Listen %[1]s\nBind %[1]s\nPort 8888\nConnectPort 8443\nBasicAuth ann canary-token\nLogLevel Critical\nTimeout 600\n", ip)
	cmd := exec.Command("tinyproxy", "-d", "-c", writeTemp(t, config))
	cmd.Env = []string{"LD_PRELOAD=" + resolver[0], "NSS_WRAPPER_HOSTS=" + writeTemp(t, behind.Hostname()+" "+hiddenName+"\n")}
	harness.Start(t, "tinyproxy", cmd, nil)

	cert, key := selfSigned(t, ip)
	roots, err := os.ReadFile(balancer.CAFile)
	harness.Check(t, err)
	harness.Check(t, os.WriteFile(balancer.CAFile, append(roots, cert...), 0o600))
	config = fmt.Sprintf("global\nnbthread 1\nmaxconn 64\nlisten tls\nmode tcp\nbind %[1]s:8889 ssl crt %[2]s\nserver proxy %[1]s:8888\n",
		ip, writeTemp(t, string(cert)+string(key)))
	harness.Start(t, "haproxy", exec.Command("haproxy", "-db", "-f", writeTemp(t, config)), nil)
	for _, port := range []string{"8888", "8889"} {
		harness.WaitFor(t, "the proxy to listen on "+port, func() bool {
			nc, err := net.Dial("tcp", ip+":"+port)
			return err == nil && nc.Close() == nil
		})
	}
	return ip
}

func writeTemp(t *testing.T, content string) (path string) {
	path = filepath.Join(t.TempDir(), "file")
	harness.Check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
