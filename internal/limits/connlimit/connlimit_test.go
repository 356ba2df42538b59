package connlimit

import (
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
)

func TestLongestSilentConnectionMakesRoom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ln, accepted := Listener(memnet.Listen(t), 3), make(chan net.Conn, 10)
		go func() {
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				accepted <- c
			}
		}()
		var clients []net.Conn
		dial := func() {
			clients = append(clients, memnet.Dial(t, ln.Addr().String()))
			synctest.Wait()
		}
		checkClosed := func(want ...int) {
			t.Helper()
			var closed []int
			for i, c := range clients {
				_ = c.SetReadDeadline(time.Now().Add(time.Nanosecond))
				if _, err := c.Read(make([]byte, 1)); errors.Is(err, io.EOF) {
					closed = append(closed, i)
				}
			}
			if !slices.Equal(closed, want) {
				t.Errorf("connections %v are closed, want %v", closed, want)
			}
		}
		dial()
		dial()
		dial()
		protected, talking, _ := <-accepted, <-accepted, <-accepted
		release := Protect(ConnContext(t.Context(), protected))
		go func() { _, _ = clients[1].Write([]byte{1}) }()
		_, _ = talking.Read(make([]byte, 1))
		dial()
		checkClosed(2)

		Protect(ConnContext(t.Context(), talking))
		Protect(ConnContext(t.Context(), <-accepted))
		dial()
		checkClosed(2, 4)

		release()
		dial()
		checkClosed(0, 2, 4)

		_ = talking.Close()
		dial()
		checkClosed(0, 1, 2, 4)
	})
}
