//go:build amd64 || arm64 || riscv64

package pipe

import (
	"encoding/binary"
	"syscall"
	"time"
	"unsafe"
)

// The size and field offsets of struct tcp_info in include/uapi/linux/tcp.h.
const (
	tcpInfoSize          = 160
	tcpInfoState         = 0   // tcpi_state
	tcpInfoLastDataSent  = 44  // tcpi_last_data_sent, milliseconds
	tcpInfoLastAck       = 56  // tcpi_last_ack_recv, milliseconds
	tcpInfoRTT           = 68  // tcpi_rtt, microseconds
	tcpInfoRetransmitted = 100 // tcpi_total_retrans
	tcpInfoBytesAcked    = 120 // tcpi_bytes_acked
	tcpInfoBytesReceived = 128 // tcpi_bytes_received
	tcpInfoMinRTT        = 148 // tcpi_min_rtt, microseconds
	tcpInfoSegmentsOut   = 156 // tcpi_data_segs_out
)

const tcpEstablished = 1 // TCP_ESTABLISHED

// TCPInfoOf returns the kernel's statistics for c, and reports whether they are available.
func TCPInfoOf(c syscall.Conn) (info TCPInfo, ok bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return TCPInfo{}, false
	}

	var buf [tcpInfoSize]byte
	_ = raw.Control(func(fd uintptr) {
		size := uint32(len(buf))
		_, _, errno := syscall.RawSyscall6(syscall.SYS_GETSOCKOPT, fd, syscall.IPPROTO_TCP, syscall.TCP_INFO,
			uintptr(unsafe.Pointer(&buf)), uintptr(unsafe.Pointer(&size)), 0)
		ok = errno == 0 && size >= tcpInfoRTT+4
	})

	u32 := func(at int) uint32 { return binary.NativeEndian.Uint32(buf[at:]) }
	rtt := u32(tcpInfoRTT)
	if least := u32(tcpInfoMinRTT); least != 0 { // prefer the minimum, because the average includes the peer's delayed acknowledgements
		rtt = min(rtt, least)
	}

	millis := func(at int) time.Duration { return time.Duration(u32(at)) * time.Millisecond }
	return TCPInfo{Closing: buf[tcpInfoState] != tcpEstablished, LastDataSent: millis(tcpInfoLastDataSent), LastAck: millis(tcpInfoLastAck), Stats: Stats{
		RTT:     time.Duration(rtt) * time.Microsecond,
		BytesIn: binary.NativeEndian.Uint64(buf[tcpInfoBytesReceived:]), BytesOut: binary.NativeEndian.Uint64(buf[tcpInfoBytesAcked:]),
		PacketsOut: uint64(u32(tcpInfoSegmentsOut)), PacketsLost: uint64(u32(tcpInfoRetransmitted)),
	}}, ok
}
