//go:build unix && (!linux || race)

package pipe

import "syscall"

// The race detector needs syscall.Read and syscall.Write to see synchronization through sockets.

func readFD(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }

func writeFD(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
