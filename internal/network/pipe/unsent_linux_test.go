package pipe

import (
	"crypto/tls"
	"net"
	"testing"
)

func TestLimitUnsentKeepsTheQueueOutOfTheKernel(t *testing.T) {
	const limit, segment = 16 << 10, 64 << 10
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nc, err := net.Dial("tcp", l.Addr().String()) // nobody reads the other end
	if err != nil {
		t.Fatal(err)
	}
	c := NewConn(nc, Options{})
	defer c.Close()
	LimitUnsent(tls.Client(c, &tls.Config{}), limit)
	for c.Pending() < 512<<10 {
		if _, err := c.Write(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.Unsent(); n > limit+segment {
		t.Errorf("the kernel has %d unsent bytes, want at most %d", n, limit+segment)
	}
}
