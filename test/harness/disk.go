package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"
)

const (
	diskSize = 16 << 30 // only what is written takes memory

	// These are EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH, with which the kernel's own tests simulate a power failure.
	ext4Shutdown, withoutFlush = 0x8004587d, 2
)

// disk is an ext4 file system on a loop device, whose blocks are in an anonymous file. The kernel frees both once the device is neither
// open nor mounted, so a killed test leaves nothing behind.
type disk struct{ device *os.File }

func newDisk() (*disk, error) {
	blocks, err := unix.MemfdCreate("disk", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	defer unix.Close(blocks)
	if err := unix.Ftruncate(blocks, diskSize); err != nil {
		return nil, os.NewSyscallError("ftruncate", err)
	}

	device, err := attachLoop(blocks)
	for errors.Is(err, unix.EBUSY) { // another process has taken the same free device
		device, err = attachLoop(blocks)
	}
	if err != nil {
		return nil, fmt.Errorf("attach a loop device (needs root): %w", err)
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-E", "lazy_journal_init", device.Name()).CombinedOutput(); err != nil {
		return nil, errors.Join(fmt.Errorf("mkfs.ext4: %w: %s", err, out), device.Close())
	}
	return &disk{device}, nil
}

func attachLoop(blocks int) (*os.File, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	free, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}

	device, err := os.OpenFile(fmt.Sprint("/dev/loop", free), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(blocks), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	if err := unix.IoctlLoopConfigure(int(device.Fd()), &config); err != nil {
		return nil, errors.Join(err, device.Close())
	}
	return device, nil
}

// cutPower discards all that has not been synced, and fails later writes. The directory must be on the disk.
func (d *disk) cutPower(directory string) error {
	dir, err := os.Open(directory)
	if err != nil {
		return err
	}
	defer dir.Close()

	// On any other file system, the request would stop this machine's own disk.
	var own, found unix.Stat_t
	if err := errors.Join(unix.Fstat(int(d.device.Fd()), &own), unix.Fstat(int(dir.Fd()), &found)); err != nil {
		return err
	}
	if found.Dev != own.Rdev {
		return fmt.Errorf("%s is not on %s", directory, d.device.Name())
	}
	return os.NewSyscallError("shut down ext4", unix.IoctlSetPointerInt(int(dir.Fd()), ext4Shutdown, withoutFlush))
}

// awaitUnmount waits for the kernel, which unmounts a machine's disk some time after its last process has exited. An earlier mount would
// share the old one's cache.
func (d *disk) awaitUnmount() error {
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) { // the polling interval
		exclusive, err := os.OpenFile(d.device.Name(), os.O_RDONLY|unix.O_EXCL, 0)
		if err == nil {
			return exclusive.Close()
		}
		if !errors.Is(err, unix.EBUSY) || time.Since(start) > Timeout {
			return fmt.Errorf("wait for the disk to be unmounted: %w", err)
		}
	}
}
