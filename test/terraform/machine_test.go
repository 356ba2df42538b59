//go:build nightly

package terraform

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// gateway is the IP address of the test process. The test's network namespace routes packets between the machines.
const gateway = "198.18.0.1"

type machine struct {
	*harness.Machine
	name, addr string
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
	booted, err := harness.BootMachine(nil, addr, gateway, userData)
	if err != nil {
		return nil, err
	}
	return &machine{booted, name, addr}, nil
}

func (m *machine) run(args ...string) ([]byte, error) { return m.Command(args...).Output() }

// setSSHReachable sets whether testdata/ssh can reach a machine.
func (c *cloud) setSSHReachable(m *machine, reachable bool) {
	file := filepath.Join(c.sshDir, m.addr)
	if !reachable {
		_ = os.Remove(file)
	} else if err := os.WriteFile(file, []byte(m.PID()), 0o600); err != nil {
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
	c.runIP("link delete m%s", m.PID())
	if err := errors.Join(m.Close(), os.WriteFile(harness.LogPath(c.t, m.name+".log"), log, 0o644)); err != nil {
		c.t.Errorf("clean up %s: %v", m.name, err)
	}
}
