//go:build e2e

package packages

import (
	"encoding/json"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const agentService = "trunkline-agent@game.service"

// roomProcess is the answer of testdata/room.cjs.
type roomProcess struct {
	PID, UID, Score int
	Env             string
	CanMount        bool
	Readable        []string // the files with the agent's secret that the process can open
}

func (s *server) askRoom(path string) (p roomProcess) {
	s.t.Helper()
	answer := s.run(`curl --silent --show-error --fail-with-body --max-time 60 "http://localhost:8080/room/` + path + `?token=$(trunkline token)"`)
	harness.Check(s.t, json.Unmarshal([]byte(answer), &p))
	return p
}

func (s *server) awaitAgentLog(text string) {
	s.t.Helper()
	harness.WaitFor(s.t, "the agent to log "+text, func() bool { return strings.Contains(s.run("journalctl --no-pager -u "+agentService), text) })
}

// The kernel's OOM killer does not act here, because the machine's control group need not have the memory controller.
func TestAgentOfThePackageKeepsItsRoomsUntilItIsRemoved(t *testing.T) {
	t.Parallel()
	deb, host := debianPackage(t), bootServer(t)
	const install = "dpkg --install --ignore-depends=ca-certificates --no-triggers /opt/package.deb"
	host.install(deb, "/opt/package.deb")
	host.install("testdata/room.cjs", "/opt/room.cjs")
	host.run("mount --make-rshared /") // systemd does it only outside containers
	host.run(install)
	if units := host.run("systemctl list-units --all --no-legend 'trunkline-agent*'; find /etc/systemd -name 'trunkline-agent*'"); units != "" {
		t.Errorf("the installation has started or enabled:\n%s", units)
	}
	host.run(`systemd-run --unit dev --setenv HOME=/root trunkline dev
		cd /etc/trunkline/agents
		(umask 077; echo dev-secret >game.secret)
		sed 's|wss://edge.example.com|localhost:7147|; s|512MiB|256MiB|; s|30m|1s|; s|/opt/game/server|node /opt/room.cjs|' example.env >game.env
		systemctl enable --now ` + agentService)
	host.awaitAgentLog("attached to")
	modest := host.askRoom("modest")
	host.checkAgentService(modest)

	_ = host.machine.Command("sh", "-c", `curl --max-time 60 "http://localhost:8080/room/greedy/grow?token=$(trunkline token)"`).Run() // it may die first
	host.awaitAgentLog("its limit is 256.0 MiB")
	host.run(install)
	host.askRoom("after-the-upgrade")
	if pid := host.askRoom("modest").PID; pid != modest.PID {
		t.Errorf("process %d has become %d through a neighbour's end or an upgrade", modest.PID, pid)
	}

	host.run("dpkg --remove --no-triggers trunkline")
	host.awaitAgentLog("waiting for the running rooms to finish")
	host.run("test -e /var/lib/trunkline-agent/saved-modest; test ! -e /proc/" + strconv.Itoa(modest.PID))
	if links := host.run("find /etc/systemd -name 'trunkline-agent*'"); links != "" {
		t.Errorf("the removal has left %s", links)
	}
}

func (s *server) checkAgentService(room roomProcess) {
	t := s.t
	if out := s.run("systemd-analyze verify --man=no " + agentService + " 2>&1"); strings.Contains(out, "trunkline-agent") {
		t.Errorf("systemd-analyze finds fault with the unit:\n%s", out)
	}
	if policy := s.run("systemctl show --value -p OOMPolicy " + agentService); policy != "continue" {
		t.Errorf("the OOMPolicy is %s", policy)
	}
	if score := s.run("cat /proc/$(systemctl show --value -p MainPID " + agentService + ")/oom_score_adj"); score != strconv.Itoa(room.Score-500) {
		t.Errorf("the agent's OOM score is %s, and the room's %d", score, room.Score)
	}
	if strconv.Itoa(room.UID) != s.run("id -u trunkline-agent") || strings.Contains(room.Env, "dev-secret") || strings.Contains(room.Env, "/credentials") {
		t.Errorf("the room has the wrong user, or inherits the secret: %+v", room)
	}
	if len(room.Readable) > 0 {
		t.Errorf("the room can read the secret in %q", room.Readable)
	}
	const tryMount = "setpriv --reuid=nobody --regid=nogroup --clear-groups unshare --map-root-user --mount mount -t tmpfs none /mnt"
	if worksOutside := s.machine.Command(strings.Fields(tryMount)...).Run() == nil; worksOutside && !room.CanMount {
		t.Error("the unit keeps a room from building a sandbox")
	}
}

func TestAgentAsPID1ReapsAnOrphanAndStopsOnSIGTERM(t *testing.T) {
	t.Parallel()
	// The agent inherits a child that it has not started. Its network is empty, so it reaches no node.
	const script = `tail -f /dev/null & exec "$0" agent --max-rooms 1 'ws://127.0.0.1:{port}' -- true`
	cmd := exec.Command("sh", "-c", script, harness.Binary(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET}
	testenv.NeedTools(t, "pgrep")
	if os.Getuid() != 0 {
		testenv.SkipOrFail(t, "namespaces need root")
	}
	agent := harness.Start(t, "agent", cmd, nil)
	awaitPrinted(t, agent, `(starting the agent)`)
	out, err := exec.Command("pgrep", "-P", strconv.Itoa(agent.PID())).Output()
	harness.Check(t, err)
	orphan, err := strconv.Atoi(strings.TrimSpace(string(out)))
	harness.Check(t, err)
	harness.Check(t, syscall.Kill(orphan, syscall.SIGKILL))
	harness.WaitFor(t, "the zombie to be reaped", func() bool { return syscall.Kill(orphan, 0) != nil })
	agent.Signal(syscall.SIGTERM)
	harness.Check(t, agent.Wait())
}
