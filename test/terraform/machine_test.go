//go:build nightly

package terraform

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/process"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// gateway is the IP address of the test process. The test's network namespace routes packets between the machines.
const gateway = "198.18.0.1"

type machine struct {
	name, addr, cgroup string
	init               *process.Process
}

// runIP runs a batch of iproute2 commands, one per line.
func (c *cloud) runIP(format string, args ...any) {
	lines := fmt.Sprintf(format, args...)
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(lines)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Errorf("ip %s: %s", lines, out)
	}
}

// boot starts a machine with addr on its network interface.
func (c *cloud) boot(name, addr, userData string) (*machine, error) {
	cgroup, err := os.MkdirTemp(c.cgroupRoot, "trunkline-test-")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("testdata/boot.sh", c.emptyDir, cgroup, addr, gateway)
	cmd.Env, cmd.Stderr = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig:  syscall.SIGKILL,
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p, err := process.Start(cmd)
	if err != nil {
		return nil, err
	}
	c.runIP("link add m%[1]d up type veth peer name eth0 netns %[1]d\naddress add %s peer %s dev m%[1]d", p.PID(), gateway, addr)
	_, _ = io.WriteString(p.Stdin, userData)
	_ = p.Stdin.Close()
	// The script prints a byte once the machine is isolated from the host's files.
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("boot %s: %w", name, errors.Join(p.Wait(), os.Remove(cgroup)))
	}
	return &machine{name, addr, cgroup, p}, nil
}

func (m *machine) pid() string { return strconv.Itoa(m.init.PID()) }

func (m *machine) run(args ...string) ([]byte, error) {
	return exec.Command("nsenter", append([]string{"--all", "--target", m.pid()}, args...)...).Output()
}

// setSSHReachable sets whether testdata/ssh can reach a machine.
func (c *cloud) setSSHReachable(m *machine, reachable bool) {
	file := filepath.Join(c.sshDir, m.addr)
	if !reachable {
		_ = os.Remove(file)
	} else if err := os.WriteFile(file, []byte(m.pid()), 0o600); err != nil {
		c.t.Error(err)
	}
}

// kill saves a machine's logs, checks them for secrets and then kills all of the machine's processes.
func (c *cloud) kill(m *machine) {
	c.setSSHReachable(m, false)
	log, _ := m.run("sh", "-c", "cat /var/log/trunkline-setup.log; journalctl --no-pager")
	if hasSecret(string(log)) {
		c.t.Errorf("the log of %s contains a secret", m.name)
	}
	c.runIP("link delete m%s", m.pid())
	m.init.Kill()
	_ = m.init.Wait()
	if err := errors.Join(
		os.WriteFile(harness.LogPath(c.t, m.name+".log"), log, 0o644),
		exec.Command("find", m.cgroup, "-type", "d", "-delete").Run(),
	); err != nil {
		c.t.Errorf("clean up %s: %v", m.name, err)
	}
}
