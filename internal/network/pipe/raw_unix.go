//go:build unix

package pipe

import "syscall"

// rawSockets enables direct I/O on the file descriptors of sockets.
const rawSockets = true

func peekFD(fd int, p []byte) (n int, err error) {
	n, _, err = syscall.Recvfrom(fd, p, syscall.MSG_PEEK)
	return n, err
}

func readPipe(fd int, p []byte) (int, error) { return syscall.Read(fd, p) }
