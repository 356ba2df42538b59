package sdk

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestGraceBelowTheMinimumIsRejected(t *testing.T) {
	for _, grace := range []time.Duration{-time.Second, 200, tunnel.MinGrace - 1} {
		_, err := NewBackend(BackendConfig{Addrs: []string{"localhost:7147"}, Secret: "secret", Grace: grace}, Handlers{})
		if err == nil || !strings.Contains(err.Error(), "Grace must be at least 200ms") {
			t.Errorf("a grace of %v gives the error %v", grace, err)
		}
	}
}

func TestBackendAsksForItsGrace(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newTunnelNode(t)
		runBackend(t, BackendConfig{Addrs: []string{c.addr()}, Plain: true, Grace: 250 * time.Millisecond}, Handlers{})
		if got := c.nextTunnel(t).reg.Grace; got != 250*time.Millisecond {
			t.Errorf("the backend asks for %v", got)
		}
	})
}

func TestBackendWarnsOnceOfANodeThatIgnoresItsGrace(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ln, records, attached := memnet.Listen(t), make(logRecords, 100), make(chan string, 100)
		_, stop := runBackend(t, BackendConfig{
			Addrs: []string{ln.Addr().String()}, Plain: true, Grace: tunnel.MinGrace, Log: slog.New(slog.NewTextHandler(records, nil)),
			OnAttached: func(addr string) { attached <- addr },
		}, Handlers{})
		for range 2 {
			nc := acceptAsOldNode(t, ln)
			<-attached
			nc.Close()
		}
		ln.Close()
		_ = stop()
		warnings := 0
		for len(records) > 0 {
			warnings += strings.Count(<-records, "too old for BackendConfig.Grace")
		}
		if warnings != 1 {
			t.Errorf("the backend has warned %d times", warnings)
		}
	})
}

func acceptAsOldNode(t *testing.T, ln net.Listener) net.Conn {
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	body := wire.RegisteredBody{Backend: 1, Gen: 1, Credit: 1 << 20, LeaseMs: 900}
	reply := wire.AppendFrame(wire.AppendHello(nil, wire.OurHello()), &wire.Frame{Type: wire.Registered, Payload: body.Append(nil)})
	if _, err := nc.Write(reply); err != nil {
		t.Fatal(err)
	}
	return nc
}
