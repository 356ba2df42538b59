//go:build e2e

package real

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// proxyNames lists the proxies that startProxy knows.
var proxyNames = []string{"nginx", "haproxy", "caddy"}

// behindProxy holds the flags of a node behind startProxy. Connections between loopback addresses come from 127.0.0.1.
var behindProxy = []string{"--proxy-from", "127.0.0.1/32", "--proxy-protocol", "tcp"}

// proxy is a real reverse proxy that terminates TLS, pools its connections and serves a node under a path prefix.
type proxy struct {
	URL    string // https://IP:8443/edge
	CAFile string // for NODE_EXTRA_CA_CERTS and SSL_CERT_FILE
	Roots  *x509.CertPool
	Log    func() string
}

// WebSocketURL returns URL with the scheme wss.
func (p proxy) WebSocketURL() string { return "wss" + strings.TrimPrefix(p.URL, "https") }

// startProxy runs the named proxy in front of the client port at nodeAddr, and waits until it reaches the node. Its
// configuration is the recipe in the documentation, with the addresses and files of the test.
func startProxy(t *testing.T, name, nodeAddr string) proxy {
	t.Helper()
	testenv.NeedTools(t, name)
	ip, dir := harness.NewIP(), t.TempDir()
	p := proxy{URL: "https://" + ip + ":8443/edge", CAFile: filepath.Join(dir, "ca.pem"), Roots: x509.NewCertPool()}
	cert, key := selfSigned(t, ip)
	p.Roots.AppendCertsFromPEM(cert)
	pair, file := filepath.Join(dir, "play.pem"), filepath.Join(dir, "config")
	local := strings.NewReplacer(
		"10.0.1.1:8080", nodeAddr, "0.0.0.0:443", ip+":8443", "play.example.com:443", ip+":8443", "/etc/ssl/play.pem", pair,
	)

	var config string
	var cmd *exec.Cmd
	switch name {
	case "nginx":
		config = "daemon off; master_process off; pid nginx.pid; events {}\nhttp { access_log off;\n"
		for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			config += kind + "_temp_path .;\n"
		}
		config += local.Replace(recipe(t, "# nginx, in http { }")) + "}\n"
		cmd = exec.Command(name, "-e", "stderr", "-p", dir, "-c", file)
	case "haproxy":
		config = "global\n  nbthread 1\n  maxconn 256\n" + local.Replace(recipe(t, "# HAProxy, for HTTP"))
		cmd = exec.Command(name, "-db", "-f", file)
	case "caddy": // these options keep Caddy from listening on other addresses and from contacting anything
		config = "{\nadmin off\nauto_https off\nocsp_stapling off\ndefault_bind " + ip + "\n" + local.Replace(recipe(t, "# Caddy\n{"))
		cmd = exec.Command(name, "run", "--adapter", "caddyfile", "--config", file)
		cmd.Env = []string{"HOME=" + dir}
	}
	for path, content := range map[string]string{p.CAFile: string(cert), pair: string(cert) + string(key), file: config} {
		harness.Check(t, os.WriteFile(path, []byte(content), 0o600))
	}
	process, client := harness.Start(t, name, cmd, nil), p.HTTPClient(t, "127.0.0.1")
	p.Log = process.Log
	harness.WaitFor(t, name+" to reach the node", func() bool {
		if !process.Running() {
			t.Fatalf("%s exited", name)
		}
		response, err := client.Get(p.URL + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return p
}

// HTTPClient returns a client that trusts the proxy, and connects from the given loopback address.
func (p proxy) HTTPClient(t *testing.T, from string) *http.Client {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: p.Roots}}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: harness.Timeout}
}

// recipe returns the code block of proxies.md that begins with the given lines, without them.
func recipe(t *testing.T, start string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/operations/proxies.md")
	harness.Check(t, err)
	_, rest, ok := strings.Cut(string(page), "```\n"+start+"\n")
	if !ok {
		t.Fatalf("proxies.md has no block that begins with %q", start)
	}
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// selfSigned returns a certificate for ip, hiddenName and names, and its key, both as PEM.
func selfSigned(t *testing.T, ip string, names ...string) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Check(t, err)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.ParseIP(ip)},
		DNSNames: append([]string{hiddenName}, names...), IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = ip
	cert, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	harness.Check(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	harness.Check(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}
