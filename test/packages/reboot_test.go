//go:build e2e

package packages

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func needDisks(t *testing.T) {
	testenv.NeedTools(t, "systemctl", "nsenter", "ip", "mkfs.ext4")
	if unix.Access("/dev/loop-control", unix.W_OK) != nil {
		testenv.SkipOrFail(t, "a machine with a disk needs root and loop devices")
	}
}

// bootWithDisk is like boot, for a machine that can reboot and lose its power. A reboot outlasts the leases of its node and of Patroni.
func (w *internet) bootWithDisk(region string) *harness.RebootingMachine {
	needDisks(w.t)
	machine, err := harness.BootRebootingMachine(w.network.Host(region), w.address("authority"), bootScript, 25*time.Second)
	harness.Check(w.t, err)
	w.setUp(region, machine).run("hostname >/etc/hostname; systemctl add-wants multi-user.target ssh; sync --file-system /")
	return machine
}

func TestMachineRebootsAndLosesUnsyncedWrites(t *testing.T) {
	t.Parallel()
	needDisks(t)
	network := faultnet.New(t, 0, "machine", "neighbor")
	machine, err := harness.BootRebootingMachine(network.Host("machine"), gateway, "#!/bin/sh\necho once >>/booted\n", 0)
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, machine.Close()) })
	s := &server{t: t, machine: machine}
	await := func(file string) {
		t.Helper()
		harness.WaitFor(t, file, func() bool { return machine.Command("test", "-s", file).Run() == nil })
	}
	responds := func() bool {
		script := ": <>/dev/tcp/" + network.Host("machine").Addr.String() + "/1"
		out, _ := network.Host("neighbor").Command("timeout", "2", "env", "LC_ALL=C", "bash", "-c", script).CombinedOutput()
		return strings.Contains(string(out), "refused")
	}

	await("/booted")
	firstID := s.run(`printf '[Service]\nExecStart=cp /proc/sys/kernel/random/boot_id /run/started\n' >/etc/systemd/system/witness.service
		systemctl --quiet add-wants multi-user.target witness; echo kept >/before-reboot; cat /proc/sys/kernel/random/boot_id`)
	_ = machine.Command("systemctl", "reboot").Run() // the shutdown may kill it
	await("/run/started")
	if got := s.run("cat /booted /before-reboot"); got != "once\nkept" || machine.Boots() != 2 || s.run("cat /run/started") == firstID {
		t.Errorf("after %d boots, the files have %q, and the boot ID was %s and is %s", machine.Boots(), got, firstID, s.run("cat /run/started"))
	}

	// Any sync(2) on this computer also writes the machine's disk, so one attempt may lose nothing.
	harness.WaitWithin(t, 2*time.Minute, "a power cut that loses a write", func() bool {
		s.run("rm -f /synced /unsynced; echo kept >/synced; sync /synced /; echo lost >/unsynced")
		harness.Check(t, machine.CutPower())
		if responds() {
			t.Fatal("a machine without power responds")
		}
		harness.Check(t, machine.PowerOn())
		await("/run/started")
		if got := s.run("cat /synced"); got != "kept" || !responds() {
			t.Fatalf("after a power cut, the synced file has %q, or the machine does not respond", got)
		}
		return s.run("cat /unsynced 2>/dev/null || true") == ""
	})

	capabilities, err := strconv.ParseUint(s.run("sed -n 's/^CapBnd:\\s*//p' /proc/1/status"), 16, 64)
	harness.Check(t, err)
	if capabilities&(1<<unix.CAP_SYS_BOOT) != 0 {
		t.Error("the machine's services have CAP_SYS_BOOT")
	}
	if open := s.run("find /proc/sysrq-trigger /proc/sys/kernel/panic /sys/power -writable -type f 2>/dev/null || true; find /dev -type b"); open != "" {
		t.Errorf("the machine can write to this computer's %s", open)
	}
}

// machineOwner boots a machine with a disk, emits the disk's device, and waits to be killed.
type machineOwner struct{ WorkDir string }

func (o *machineOwner) Run() error {
	harness.WorkDir = o.WorkDir
	network, err := faultnet.Open(0, "machine")
	if err != nil {
		return err
	}
	machine, err := harness.BootRebootingMachine(network.Host("machine"), gateway, bootScript, 0)
	if err != nil {
		return err
	}
	device, err := machine.Command("findmnt", "-no", "SOURCE", "/.disk", "--nofsroot").Output()
	if err != nil {
		return err
	}
	harness.Emit(harness.Event{Text: strings.TrimSpace(string(device))})
	time.Sleep(time.Hour) // until the test kills this process
	return machine.Close()
}

func TestKilledTestReleasesItsMachinesDisk(t *testing.T) {
	t.Parallel()
	needDisks(t)
	var events eventlog.Log[harness.Event]
	owner := harness.StartRole(t, nil, "owner", &machineOwner{t.TempDir()}, events.Add)
	device := harness.WaitNext(t, "the machine to boot", &events).Text

	// The number changes when the device is detached, even if another test takes it immediately.
	sequence := func() string {
		number, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "diskseq"))
		harness.Check(t, err)
		return string(number)
	}
	attached := sequence()
	owner.Kill()
	harness.WaitFor(t, device+" to be detached", func() bool { return sequence() != attached })
}
