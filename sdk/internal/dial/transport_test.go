package dial

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// One process may run thousands of clients, so a read buffer is large only if the input has been.
func TestClientReadBufferGrowsWithItsInput(t *testing.T) {
	b, err := appendRead(nil, strings.NewReader("small"))
	if err != nil || cap(b) > 1<<10 {
		t.Errorf("a small message has a buffer of %d bytes (error: %v)", cap(b), err)
	}
	flood := bytes.NewReader(make([]byte, 1<<20))
	for range 16 {
		b, err = appendRead(b[:0], flood)
	}
	if err != nil || len(b) < 32<<10 || len(b) > 64<<10 {
		t.Errorf("a read of a flood returns %d bytes (error: %v)", len(b), err)
	}
}

// A write that keeps making progress must succeed, even if it takes longer than writeTimeout in total.
func TestLargeMessageIsWrittenOnASlowPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, node := net.Pipe()
		go func() {
			defer ours.Close()
			if err := OverConn(ours).Send(make([]byte, 1<<20)); err != nil {
				t.Error(err)
			}
		}()
		for b := make([]byte, 64<<10); ; time.Sleep(time.Second) {
			if _, err := node.Read(b); err != nil {
				return
			}
		}
	})
}
