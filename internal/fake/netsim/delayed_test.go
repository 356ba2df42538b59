package netsim_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestDialAndEchoTakeOneRoundTripEach(t *testing.T) {
	for _, rtt := range []time.Duration{0, 80 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			network := netsim.Delayed{Network: memnet.Loopback(), RTT: func(string) time.Duration { return rtt }}
			ln, err := network.Listen(":0")
			testenv.Check(t, err)
			go func() {
				server, _ := ln.Accept()
				_, _ = io.CopyN(server, server, 4)
				_ = server.Close()
			}()
			start := time.Now()
			client, err := network.Dial(t.Context(), ln.Addr().String())
			if took := time.Since(start); err != nil || took != rtt {
				t.Fatalf("Dial took %v (%v), want %v", took, err, rtt)
			}
			_, _ = client.Write([]byte("ping"))
			got, err := io.ReadAll(client)
			if took := time.Since(start) - rtt; err != nil || string(got) != "ping" || took != rtt {
				t.Errorf("read %q after %v (%v), want ping after %v", got, took, err, rtt)
			}
			_ = client.Close()
			if _, err := client.Write([]byte("x")); err == nil {
				t.Error("Write succeeded after Close")
			}
			time.Sleep(rtt)
		})
	}
}

func TestFromSetsTheSourceAddress(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		testenv.SkipOrFail(t, "need several loopback addresses: %v", err)
	}
	defer ln.Close()
	conn, err := netsim.From{IP: net.IPv4(127, 0, 0, 3)}.Dial(t.Context(), ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.LocalAddr().String(); !strings.HasPrefix(got, "127.0.0.3:") {
		t.Errorf("source address = %s, want 127.0.0.3", got)
	}
}
