//go:build unix && (!linux || race)

package pipe

import "syscall"

// These versions of readFD and writeFD call syscall.Read and syscall.Write, so the race detector sees synchronization through sockets.

func readFD(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }

func writeFD(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
