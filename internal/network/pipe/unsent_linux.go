package pipe

import (
	"net"
	"syscall"
	"unsafe"
)

const ioctlUnsent = 0x894B // SIOCOUTQNSD of include/uapi/linux/sockios.h

// LimitUnsent makes the kernel refuse writes to c while n bytes are unsent, and report c as writable when fewer than half of n are.
// Bytes in flight do not count. The kernel checks the limit only when it starts a segment, so it may take up to 64 KiB more.
// c may be a layer over a Conn. LimitUnsent does nothing unless the underlying connection is TCP.
func LimitUnsent(c net.Conn, n int) {
	if base := Base(c); base != nil && base.raw != nil {
		_ = base.raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpNotSentLowat, n)
		})
	}
}

// Unsent returns the number of bytes that the kernel has accepted and not sent yet, or 0 if that is unknown. It costs a system call.
func (c *Conn) Unsent() int {
	var n int32
	if c.raw != nil {
		_ = c.raw.Control(func(fd uintptr) {
			_, _, _ = syscall.RawSyscall(syscall.SYS_IOCTL, fd, ioctlUnsent, uintptr(unsafe.Pointer(&n)))
		})
	}
	return int(n)
}
