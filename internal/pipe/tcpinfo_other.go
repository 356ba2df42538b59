//go:build !(linux && (amd64 || arm64 || riscv64))

package pipe

import "net"

// TCPInfoOf always returns false on this platform.
func TCPInfoOf(*net.TCPConn) (info TCPInfo, ok bool) { return TCPInfo{}, false }
