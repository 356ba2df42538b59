package sdktest

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// closeLate returns the address of a proxy that passes the end of each connection on to addr after a delay.
func closeLate(t *testing.T, addr string) string {
	ln := testnet.Listen(t)
	go func() {
		for {
			from, err := ln.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", addr)
			if err != nil {
				from.Close()
				return
			}
			go func() { _, _ = io.Copy(from, to) }()
			go func() {
				_, _ = io.Copy(to, from)
				time.Sleep(300 * time.Millisecond) // stands for a busy node
				to.Close()
				from.Close()
			}()
		}
	}()
	return ln.Addr().String()
}

func TestRequestAfterACrashReachesTheNextBackendOnABusyNode(t *testing.T) {
	t.Parallel()
	app := StartWith(t, Config{Timeout: 20 * time.Second, Handlers: func(sdk.FetchConfig) sdk.Handlers {
		return sdk.Handlers{
			Load: func(*sdk.Room) error { return nil },
			Save: func(*sdk.Room) ([]byte, error) { return []byte("saved"), nil },
		}
	}})
	app.node.Tunnel = []string{closeLate(t, app.node.Tunnel[0])}
	visits := 0
	for range 2 { // the second crash is that of a backend behind the proxy
		app.Crash()
		app.Do("room", func(*sdk.Room) { visits++ })
	}
	if visits != 2 {
		t.Errorf("%d of 2 functions have run", visits)
	}
}
