//go:build e2e

package packages

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	serverName = "game.example.com"
	serverAddr = "198.18.0.2"
	gateway    = "198.18.0.1"
)

// server is the fresh machine of deploy.md. Its only neighbour has the players and the certificate authority, and no route outward.
type server struct {
	t       *testing.T
	machine machine
	outside *faultnet.Host
	issued  trust
}

// machine is a harness.Machine or a harness.RebootingMachine.
type machine interface {
	Command(args ...string) *exec.Cmd
	Close() error
}

func bootServer(t *testing.T) *server {
	testenv.NeedTools(t, "systemctl", "apt-get", "nsenter", "ip", "ss", "node")
	s := &server{t: t, outside: faultnet.New(t, 0, "outside").Host("outside")}
	machine, err := harness.BootMachine(s.outside, serverAddr, gateway, bootScript)
	harness.Check(t, err)
	var apiCertificate string
	apiCertificate, s.issued = startAuthority(t, s.outside, gateway, "")
	s.adopt(machine, apiCertificate)
	return s
}

const bootScript = "#!/bin/sh\ntouch /booted\n"

// adopt waits for a machine, and gives it Node and the certificate of the authority's API. It has no mirror for apt.
func (s *server) adopt(machine machine, apiCertificate string) {
	t := s.t
	s.machine = machine
	t.Cleanup(func() {
		if s.machine == nil { // it was destroyed
			return
		}
		if t.Failed() {
			journal, _ := s.machine.Command("journalctl", "--no-pager", "--lines", "150").CombinedOutput()
			t.Logf("the server's journal:\n%s", journal)
		}
		harness.Check(t, s.machine.Close())
	})
	harness.WaitFor(t, "the server to boot", func() bool { return s.machine.Command("test", "-e", "/booted").Run() == nil })
	node, err := exec.LookPath("node")
	harness.Check(t, err)
	s.install(apiCertificate, "/etc/ssl/certs/pebble.pem")
	s.install(node, "/usr/local/bin/node")
	s.run("rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/*")
}

// run runs a shell script as root, and returns its output.
func (s *server) run(script string) string {
	s.t.Helper()
	out, err := s.machine.Command("sh", "-eu", "-c", script).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s *server) install(from, to string) {
	file, err := os.Open(from)
	harness.Check(s.t, err)
	defer file.Close()
	cmd := s.machine.Command("install", "/dev/stdin", to)
	cmd.Stdin = file
	harness.Check(s.t, cmd.Run())
}

// offerNode makes apt believe that it has installed this version of Node, because the server has no mirror.
// Packages of the host may depend on nodejs:any, which needs the field Multi-Arch.
func (s *server) offerNode(version string) {
	s.run(`sed -i '/^Package: nodejs$/,/^$/d' /var/lib/dpkg/status; touch /var/lib/dpkg/info/nodejs.list
		printf 'Package: nodejs\nStatus: install ok installed\nArchitecture: %s\nMulti-Arch: allowed\nVersion: ` + version + `\nMaintainer: none\nDescription: none\n\n' \
			"$(dpkg --print-architecture)" >>/var/lib/dpkg/status`)
}

// startNameServer gives the server a resolver that has no records yet.
func (s *server) startNameServer() *nameServer {
	s.run("rm -f /etc/resolv.conf; echo nameserver " + gateway + " >/etc/resolv.conf")
	return startNameServer(s.t, s.outside, gateway)
}

// remoteTools returns a folder with stand-ins for ssh and scp, which reach only this server.
func (s *server) remoteTools() string {
	dir := s.t.TempDir()
	login := strings.Join(s.machine.Command("env", "-C", "/root").Args, " ")
	for name, script := range map[string]string{
		"ssh": fmt.Sprintf(`test "$1" = root@%s; shift; exec env -i %s %s sh -c "$*"`, serverName, s.machine.Command().Env[0], login),
		"scp": fmt.Sprintf(`test "$1" = -r; shift
			while [ $# -gt 1 ]; do tar -hc -C "$(dirname "$1")" "$(basename "$1")" | ssh root@%[1]s tar -x; shift; done
			test "$1" = root@%[1]s:`, serverName),
	} {
		harness.Check(s.t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh -eu\n"+script+"\n"), 0o755))
	}
	return dir
}

// get fetches a URL from outside, follows redirects, and verifies the certificate.
func (s *server) get(url string) (response *http.Response, body string) {
	s.t.Helper()
	client := http.Client{Timeout: harness.Timeout, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: s.issued.roots}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			return s.outside.Dial(ctx, network, strings.Replace(address, serverName, serverAddr, 1))
		},
	}}
	response, err := client.Get(url)
	harness.Check(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	harness.Check(s.t, err)
	return response, string(text)
}

// startBrowser trusts the authority. The developer mode lets WebTransport accept a root that is not a public one.
func (s *server) startBrowser() *harness.Browser {
	return harness.StartBrowserOn(s.t, s.outside, "--no-proxy-server", "--window-size=500,400", "--webtransport-developer-mode",
		"--host-resolver-rules=MAP "+serverName+" "+serverAddr, "--ignore-certificate-errors-spki-list="+s.issued.issuerHash)
}

// backendService returns the one service of the game, which must run and be the only one that a reboot starts.
func (s *server) backendService() string {
	s.t.Helper()
	running := s.run(`systemctl list-units --plain --no-legend 'game@*' | cut -d ' ' -f 1`)
	enabled := strings.Fields(s.run("ls /etc/systemd/system/multi-user.target.wants"))
	rebalance := strings.Fields(s.run("find /etc/systemd/system -maxdepth 1 -name game-rebalance.service -printf %f")) // setup.sh installs none
	if !slices.Equal(enabled, append(rebalance, running, "trunkline.service")) {
		s.t.Fatalf("the services %q run, and %q are enabled", running, enabled)
	}
	return running
}

// killBackend returns when systemd has started it again.
func (s *server) killBackend() {
	mainPID := "systemctl show --value -p MainPID " + s.backendService()
	killed := s.run(mainPID)
	s.run("kill -9 " + killed)
	harness.WaitFor(s.t, "systemd to restart the backend", func() bool { return !slices.Contains([]string{killed, "0"}, s.run(mainPID)) })
}

func (s *server) checkExposure() {
	s.t.Helper()
	var public []string
	for line := range strings.Lines(s.run("ss -Hlntu")) {
		fields := strings.Fields(line)
		host, port, err := net.SplitHostPort(fields[4])
		if err != nil || !net.ParseIP(host).IsLoopback() {
			public = append(public, port+"/"+fields[0])
		}
	}
	slices.Sort(public)
	if want := []string{"443/tcp", "443/udp", "80/tcp"}; !slices.Equal(public, want) {
		s.t.Errorf("the ports %q listen beyond loopback, want %q", public, want)
	}
	for _, service := range []string{"trunkline", s.backendService()} {
		if user := s.run(`stat -c %u /proc/$(systemctl show --value -p MainPID ` + service + `)`); user == "0" {
			s.t.Errorf("%s runs as root", service)
		}
	}
	if out := s.run("systemd-analyze verify --man=no " + s.backendService() + " 2>&1"); strings.Contains(out, "game@") {
		s.t.Errorf("systemd-analyze finds fault with the backend's unit:\n%s", out)
	}
	secret := s.run(`sed -n 's/^APP_SECRET=//p' /etc/game.env`)
	elsewhere := s.run(`cat /proc/[0-9]*/cmdline 2>/dev/null || true; journalctl --no-pager; systemctl show 'game@*'; find /opt/game -type f -exec cat {} +`)
	if mode := s.run("stat -c %U:%a /etc/game.env"); len(secret) < 22 || mode != "root:600" || strings.Contains(elsewhere, secret) {
		s.t.Errorf("the secret has %d bytes in a file of %s, or it is in a command line, the journal, a unit or a release", len(secret), mode)
	}
}
