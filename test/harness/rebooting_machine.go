package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
)

// RebootingMachine is a [Machine] with a disk. It boots again after any shutdown, and starts its enabled units. It sends no packet while
// it is off. It is safe for concurrent use.
type RebootingMachine struct {
	host      *faultnet.Host
	authority string
	downtime  time.Duration
	disk      *disk
	reboots   sync.WaitGroup

	mu      sync.Mutex
	running *Machine // nil while it is off
	boots   int
	err     error // of the reboots
}

// BootRebootingMachine is like [BootMachineAs]. Only the first boot runs userData. A reboot leaves the machine off for downtime.
func BootRebootingMachine(host *faultnet.Host, authority, userData string, downtime time.Duration) (*RebootingMachine, error) {
	disk, err := newDisk()
	if err != nil {
		return nil, err
	}
	m := &RebootingMachine{host: host, authority: authority, downtime: downtime, disk: disk}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.start(userData); err != nil {
		return nil, errors.Join(err, disk.device.Close())
	}
	return m, nil
}

func (m *RebootingMachine) start(userData string) error {
	started, err := boot(m.host, "", m.authority, m.disk.device.Name(), userData)
	if err != nil {
		return err
	}
	m.running = started
	m.boots++
	m.reboots.Go(func() { m.rebootAfter(started) })
	return nil
}

func (m *RebootingMachine) rebootAfter(started *Machine) {
	err := started.init.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running != started { // the test has stopped it
		return
	}

	if err = errors.Join(err, m.setSilent(true), m.stop()); err == nil {
		time.Sleep(m.downtime) // how long a reboot takes
		err = m.powerOn()
	}
	if err != nil {
		m.err = fmt.Errorf("reboot %s: %w", m.host.Name, err)
	}
}

func (m *RebootingMachine) stop() error {
	stopped := m.running
	m.running = nil
	return errors.Join(stopped.Close(), m.disk.awaitUnmount())
}

func (m *RebootingMachine) powerOn() error {
	if err := m.setSilent(false); err != nil {
		return err
	}
	return m.start("")
}

// setSilent drops the outgoing packets. The network namespace outlives a boot, so its kernel would close and refuse connections.
func (m *RebootingMachine) setSilent(isSilent bool) error {
	action := "delete"
	if isSilent {
		action = "add"
	}
	if out, err := m.host.Command("ip", "rule", action, "priority", "1", "blackhole").CombinedOutput(); err != nil {
		return fmt.Errorf("ip rule %s: %w: %s", action, err, out)
	}
	return nil
}

// CutPower stops the machine without a warning, and discards the writes that it has not synced. It stays off until PowerOn.
func (m *RebootingMachine) CutPower() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running == nil {
		return errors.New("the machine is off already")
	}
	// No process may live to see its disk fail, or to report that.
	if err := errors.Join(m.setSilent(true), freeze(m.running.cgroup)); err != nil {
		return err
	}
	return errors.Join(m.disk.cutPower("/proc/"+m.running.PID()+"/root/.disk"), m.stop())
}

func freeze(cgroup string) error {
	if err := os.WriteFile(filepath.Join(cgroup, "cgroup.freeze"), []byte("1"), 0); err != nil {
		return err
	}
	for start := time.Now(); time.Since(start) < Timeout; time.Sleep(time.Millisecond) { // the polling interval
		events, err := os.ReadFile(filepath.Join(cgroup, "cgroup.events"))
		if err != nil || strings.Contains(string(events), "frozen 1") {
			return err
		}
	}
	return errors.New("the machine's processes do not freeze")
}

// PowerOn boots the machine after CutPower. It does not wait for its services.
func (m *RebootingMachine) PowerOn() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running != nil {
		return errors.New("the machine is on already")
	}
	return m.powerOn()
}

// Boots returns how often the machine has booted.
func (m *RebootingMachine) Boots() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.boots
}

// Command is like [Machine.Command], and waits out a reboot's downtime. The command fails if the machine is off.
func (m *RebootingMachine) Command(args ...string) *exec.Cmd {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running == nil {
		return &exec.Cmd{Err: errors.Join(errors.New("the machine is off"), m.err)}
	}
	return m.running.Command(args...)
}

// Close kills all processes of the machine, and discards its disk. It also returns the error of a failed reboot.
func (m *RebootingMachine) Close() error {
	defer m.reboots.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running == nil {
		return errors.Join(m.err, m.setSilent(false), m.disk.device.Close())
	}
	return errors.Join(m.stop(), m.disk.device.Close())
}
