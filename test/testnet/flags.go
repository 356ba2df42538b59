package testnet

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
)

// Fixed ports are below those that agents give to the processes of rooms, and below those that the kernel assigns.
const (
	firstFixedPort = 14000
	fixedPortCount = 6000
)

var (
	fixedPortOffset = rand.Int64N(fixedPortCount) // separates test programs that run at once
	fixedPortsTried atomic.Int64
)

// FixedPortFlags returns a node's listen flags with free ports, because `trunkline dev --nodes` does not accept the port 0.
func FixedPortFlags(t testing.TB) []string {
	t.Helper()
	var flags []string
	for _, name := range []string{"client", "tunnel", "tcp", "udp", "gossip", "node", "admin"} {
		flags = append(flags, "--"+name+"-addr="+freeFixedAddr(t))
	}
	return flags
}

func freeFixedAddr(t testing.TB) string {
	t.Helper()
	for range fixedPortCount {
		tried := fixedPortsTried.Add(1)
		addr := fmt.Sprint(":", firstFixedPort+(fixedPortOffset+tried)%fixedPortCount)
		ln, err := net.Listen("tcp", addr)
		if err == nil {
			_ = ln.Close()
			return addr
		}
	}
	t.Fatal("no fixed port is free")
	return ""
}
