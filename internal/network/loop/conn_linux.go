package loop

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// This file makes a Socket a net.Conn and a syscall.Conn, whose calls block like those of a net.TCPConn.

// SyscallConn returns a syscall.RawConn that gives access to the socket's descriptor, and never fails. A callback of its Read must follow
// the rules of TakeInput and ExpectInput.
func (s *Socket) SyscallConn() (syscall.RawConn, error) { return rawConn{s}, nil }

type rawConn struct{ s *Socket }

func (r rawConn) Control(f func(fd uintptr)) error {
	_, err := r.s.try(nil, func(fd uintptr) bool {
		f(fd)
		return true
	})
	return err
}

func (r rawConn) Read(f func(fd uintptr) bool) error {
	for s := r.s; ; {
		if done, err := s.try(&s.in, f); done {
			return err
		}
		s.LeaveLoop()
		s.await(&s.in)
	}
}

func (r rawConn) Write(f func(fd uintptr) bool) error {
	for s := r.s; ; {
		if done, err := s.try(&s.out, f); done {
			return err
		}
		s.await(&s.out)
	}
}

// try calls f once with the socket's descriptor, which stays open during the call, and returns f's result as done. It reports done with an
// error instead if the socket is closed, or if the deadline of the direction d has passed. d may be nil. Before a write, it marks the
// output as not ready.
func (s *Socket) try(d *direction, f func(fd uintptr) bool) (done bool, err error) {
	s.mu.Lock()
	switch {
	case s.closed:
		err = net.ErrClosed
	case d != nil && d.expired:
		err = os.ErrDeadlineExceeded
	case d == &s.out:
		d.ready = false
		fallthrough
	default:
		s.users++
	}
	s.mu.Unlock()

	if err != nil {
		return true, err
	}
	defer s.release()
	return f(uintptr(s.fd)), nil
}

func (s *Socket) await(d *direction) {
	woken := make(chan struct{})
	if s.park(d, func() { close(woken) }) {
		<-woken
	}
}

func (s *Socket) Read(p []byte) (n int, err error) {
	failed := rawConn{s}.Read(func(fd uintptr) bool {
		s.TakeInput()
		n, err = syscall.Read(int(fd), p)
		if n == len(p) {
			s.ExpectInput()
		}
		return err != syscall.EAGAIN
	})

	switch {
	case failed != nil:
		return 0, failed
	case err != nil:
		return 0, os.NewSyscallError("read", err)
	case n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return n, nil
}

func (s *Socket) Write(p []byte) (written int, err error) {
	failed := rawConn{s}.Write(func(fd uintptr) bool {
		var n int
		for err = nil; written < len(p) && err == nil; written += max(n, 0) {
			n, err = syscall.Write(int(fd), p[written:])
		}
		return err != syscall.EAGAIN
	})
	if failed != nil {
		return written, failed
	}
	return written, os.NewSyscallError("write", err)
}

// CloseWrite half-closes the TCP connection, by shutting down its sending side.
func (s *Socket) CloseWrite() (err error) {
	closed := rawConn{s}.Control(func(fd uintptr) { err = syscall.Shutdown(int(fd), syscall.SHUT_WR) })
	return errors.Join(closed, os.NewSyscallError("shutdown", err))
}

func (s *Socket) LocalAddr() net.Addr  { return s.local }
func (s *Socket) RemoteAddr() net.Addr { return s.remote }

func (s *Socket) SetReadDeadline(t time.Time) error  { return s.setDeadline(&s.in, t) }
func (s *Socket) SetWriteDeadline(t time.Time) error { return s.setDeadline(&s.out, t) }

func (s *Socket) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}
