package harness

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/test/faultnet"
)

//go:embed boot.sh
var bootScript string

// Machine is systemd on an overlay of this machine's files, in namespaces of its own. It leaves the host unchanged, and needs root.
type Machine struct {
	init   *subprocess.Process
	cgroup string // exists until Close
}

// BootMachine starts a machine with the address addr, which runs the script userData. Its only neighbour is router, where the interface
// "m" and the machine's PID has the address gateway. A nil router is the test's own network namespace. The machine's nodes order their
// certificates from https://GATEWAY/acme.
func BootMachine(router *faultnet.Host, addr, gateway, userData string) (*Machine, error) {
	return boot(router, addr, gateway, "", userData)
}

// BootMachineAs is like BootMachine for a machine that has the network namespace of host. Its nodes order from https://AUTHORITY/acme.
func BootMachineAs(host *faultnet.Host, authority, userData string) (*Machine, error) {
	return boot(host, "", authority, "", userData)
}

func boot(router *faultnet.Host, addr, gateway, disk, userData string) (*Machine, error) {
	cgroups, err := exec.Command("findmnt", "-fnt", "cgroup2", "-o", "TARGET").Output()
	if err != nil {
		return nil, fmt.Errorf("machines need a mounted cgroup2: %w", err)
	}
	cgroup, err := os.MkdirTemp(strings.TrimSpace(string(cgroups)), "trunkline-test-")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("sh", "-c", bootScript, "boot.sh", WorkDir, cgroup, addr, gateway, disk)
	if addr == "" {
		cmd = router.Command("sh", cmd.Args[1:]...)
	}
	cmd.Env, cmd.Stderr = []string{machinePath}, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig:  syscall.SIGKILL,
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, os.Remove(cgroup))
	}
	p, err := subprocess.Start(cmd)
	if err != nil {
		return nil, errors.Join(err, os.Remove(cgroup))
	}
	m := &Machine{p, cgroup}
	if err := m.connect(router, addr, gateway); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	_, _ = io.WriteString(p.Stdin, userData)
	_ = p.Stdin.Close()
	// The script prints a byte once the machine is isolated from the host's files.
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("boot %s: %w", addr, errors.Join(p.Wait(), m.Close()))
	}
	return m, nil
}

const machinePath = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

func (m *Machine) connect(router *faultnet.Host, addr, gateway string) error {
	if addr == "" {
		return nil
	}
	cmd := router.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(
		"link add m%[1]s up type veth peer name eth0 netns %[1]s\naddress add %s peer %s dev m%[1]s", m.PID(), gateway, addr))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("connect %s: %w: %s", addr, err, out)
	}
	return nil
}

// PID returns the ID of the machine's first process, as the test sees it.
func (m *Machine) PID() string { return strconv.Itoa(m.init.PID()) }

// Command returns a command that runs on the machine as root, without the test's environment.
func (m *Machine) Command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--all", "--target", m.PID()}, args...)...)
	cmd.Env = []string{machinePath}
	return cmd
}

// Close kills all processes of the machine.
func (m *Machine) Close() error {
	m.init.Kill()
	_ = m.init.Wait()
	return exec.Command("find", m.cgroup, "-type", "d", "-delete").Run()
}
