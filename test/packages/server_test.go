//go:build e2e

package packages

import (
	"net"
	"os"
	"os/exec"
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

// server is a fresh machine with no route outward.
type server struct {
	t       *testing.T
	machine machine
}

// machine is a harness.Machine or a harness.RebootingMachine.
type machine interface {
	Command(args ...string) *exec.Cmd
	Close() error
}

func bootServer(t *testing.T) *server {
	testenv.NeedTools(t, "systemctl", "apt-get", "nsenter", "ip", "ss", "node")
	machine, err := harness.BootMachine(faultnet.New(t, 0, "outside").Host("outside"), serverAddr, gateway, bootScript)
	harness.Check(t, err)
	s := &server{t: t}
	s.adopt(machine)
	return s
}

const bootScript = "#!/bin/sh\ntouch /booted\n"

// adopt waits for a machine, and gives it Node. It has no mirror for apt.
func (s *server) adopt(machine machine) {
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

// variable returns a value from the backends' environment file.
func (s *server) variable(name string) string { return s.run(`. /etc/game.env; echo "$` + name + `"`) }

// backendService returns the one service of the game, which must run and be the only one that a reboot starts.
func (s *server) backendService() string {
	s.t.Helper()
	running := s.run(`systemctl list-units --plain --no-legend 'game@*' | cut -d ' ' -f 1`)
	enabled := strings.Fields(s.run("ls /etc/systemd/system/multi-user.target.wants"))
	database := "postgresql@" + s.run("basename $(dirname /etc/postgresql/*/game)") + "-game.service"
	if !slices.Equal(enabled, []string{"game-rebalance.service", running, database, "trunkline.service"}) {
		s.t.Fatalf("the services %q run, and %q are enabled", running, enabled)
	}
	return running
}

// shareBootID shows the node the simulated host's boot ID, which is a bind mount that its unit's private /proc would lack. Call it before
// the first deploy.
func (s *server) shareBootID() {
	s.run(`d=/run/systemd/system/trunkline.service.d; mkdir -p $d
		printf '[Service]\nBindReadOnlyPaths=/proc/sys/kernel/random/boot_id\n' >$d/boot-id.conf`)
}

// killBackend returns when the node has seen the exit, and systemd has started the backend again.
func (s *server) killBackend() {
	mainPID := "systemctl show --value -p MainPID " + s.backendService()
	const seenExits = "journalctl --no-pager --unit trunkline | grep -c 'gets no grace period' || true"
	killed, seen := s.run(mainPID), s.run(seenExits)
	s.run("kill -9 " + killed)
	harness.WaitFor(s.t, "the node to see the exit", func() bool { return s.run(seenExits) != seen })
	harness.WaitFor(s.t, "systemd to restart the backend", func() bool { return !slices.Contains([]string{killed, "0"}, s.run(mainPID)) })
}

func (s *server) checkExposure() {
	s.t.Helper()
	var public []string
	for line := range strings.Lines(s.run("ss -Hlntup")) {
		fields := strings.Fields(line)
		host, port, err := net.SplitHostPort(fields[4])
		if err != nil || !net.ParseIP(host).IsLoopback() && !strings.Contains(line, `"sshd"`) {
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
	secret := s.variable("APP_SECRET")
	elsewhere := s.run(`cat /proc/[0-9]*/cmdline 2>/dev/null || true; journalctl --no-pager; systemctl show 'game@*'; find /opt/game -type f -exec cat {} +`)
	if mode := s.run("stat -c %U:%a /etc/game.env"); len(secret) < 22 || mode != "root:600" || strings.Contains(elsewhere, secret) {
		s.t.Errorf("the secret has %d bytes in a file of %s, or it is in a command line, the journal, a unit or a release", len(secret), mode)
	}
}
