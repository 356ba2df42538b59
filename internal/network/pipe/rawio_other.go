//go:build unix && (!linux || race)

package pipe

import "syscall"

// These versions call syscall.Read and syscall.Write, which let the race detector see synchronization through sockets.

func readFD(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }

func writeFD(fd int, p []byte) (int, error) { return syscall.Write(fd, p) }
