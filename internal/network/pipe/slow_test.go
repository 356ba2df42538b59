//go:build unix

package pipe

import (
	"bytes"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pollingSocket is one end of a socket pair. Blocked writes poll with time.Sleep, so that deadlines follow synctest's fake
// clock.
type pollingSocket struct {
	net.Conn // only used for Close
	fd       int
	deadline time.Time
}

func (s *pollingSocket) SetWriteDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

func (s *pollingSocket) SyscallConn() (syscall.RawConn, error) { return rawSocket{s}, nil }

type rawSocket struct{ s *pollingSocket }

func (r rawSocket) Control(f func(fd uintptr)) error {
	return r.Write(func(fd uintptr) bool { f(fd); return true })
}
func (r rawSocket) Read(func(fd uintptr) bool) error { return errors.ErrUnsupported }

func (r rawSocket) Write(f func(fd uintptr) bool) error {
	for !f(uintptr(r.s.fd)) {
		if time.Now().After(r.s.deadline) {
			return os.ErrDeadlineExceeded
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}

// socketPair returns one end of a Unix socket pair, and a function that reads from the other end.
func socketPair(t *testing.T) (net.Conn, func(p []byte) (int, error)) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range fds {
		t.Cleanup(func() { _ = syscall.Close(fd) })
		if err := syscall.SetNonblock(fd, true); err != nil {
			t.Fatal(err)
		}
	}
	closed, _ := net.Pipe()
	return &pollingSocket{Conn: closed, fd: fds[0]}, func(p []byte) (int, error) { return syscall.Read(fds[1], p) }
}

func TestSlowPeerThatMakesProgressIsNotCut(t *testing.T) {
	for name, pair := range map[string]func(t *testing.T) (net.Conn, func(p []byte) (int, error)){
		"socket": socketPair,
		"pipe": func(*testing.T) (net.Conn, func(p []byte) (int, error)) {
			a, b := net.Pipe()
			return a, b.Read
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const stall = 10 * time.Second
				a, read := pair(t)
				c := NewConn(a, Options{MaxPending: 64 << 20, WriteTimeout: stall})
				defer func() { _ = c.Close() }()
				want := pattern(3 << 20)
				if _, err := c.Write(want); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				var got []byte
				for buf := make([]byte, 256<<10); len(got) < len(want); {
					time.Sleep(stall * 3 / 4) // the peer reads just often enough to avoid the stall timeout
					n, err := read(buf)
					if err != nil {
						t.Fatalf("after %d bytes: %v (%v)", len(got), err, c.Err())
					}
					got = append(got, buf[:n]...)
				}
				if !bytes.Equal(got, want) {
					t.Error("the bytes differ")
				}
				if took := time.Since(began); took < 2*stall {
					t.Errorf("the peer read everything in %v, too fast to test the stall timeout", took)
				}
			})
		})
	}
}
