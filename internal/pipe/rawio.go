//go:build linux && !race

package pipe

import (
	"syscall"
	"unsafe"
)

// Non-blocking socket calls return within microseconds, so they use RawSyscall and bypass the scheduler. syscall.Read and
// syscall.Write would wake the runtime's monitor thread. At 5,000 messages per second, those wakeups took 40% of the CPU
// time.

func readFD(fd int, p []byte) (int, error) { return rawIO(syscall.SYS_READ, fd, p) }

func writeFD(fd int, p []byte) (int, error) { return rawIO(syscall.SYS_WRITE, fd, p) }

func rawIO(call uintptr, fd int, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}
