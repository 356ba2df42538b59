//go:build !(linux && (amd64 || arm64 || riscv64))

package pipe

import "syscall"

// TCPInfoOf always returns false on this platform.
func TCPInfoOf(syscall.Conn) (info TCPInfo, ok bool) { return TCPInfo{}, false }
