package pipe

import (
	"syscall"
	"unsafe"
)

// unackedBytes returns how many bytes in the kernel's send buffer, sent or not, the peer has not acknowledged, or 0 without a socket.
func (c *Conn) unackedBytes() int {
	var n int32
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) {
			_, _, _ = syscall.RawSyscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&n)))
		})
	}
	return int(n)
}

const (
	tcpNotSentLowat = 25 // TCP_NOTSENT_LOWAT of include/uapi/linux/tcp.h
	maxNotSent      = 128 << 10
)

// limitUnsent caps the unsent data in the kernel's send buffer at maxNotSent bytes. By default the kernel keeps up to 4 MiB
// for a peer that does not read. That memory is invisible to the budget, and unreliable messages queued there can no longer
// be dropped.
func (c *Conn) limitUnsent() {
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, maxNotSent)
		})
	}
}
