package nodeport

import "net"

// The tests are in package nodeport_test, because they use clustertest, which imports this package.

const (
	HandshakeTimeout  = handshakeTimeout
	DialTimeout       = dialTimeout
	JoinLifetime      = joinLifetime
	MaxPending        = maxPending
	MaxPendingPerAddr = maxPendingPerAddr
	MaxPerNode        = maxPerNode
	ListenerBacklog   = listenerBacklog
)

type Hello = hello

var ReadHello, WriteHello = readHello, writeHello

func PeerOf(c net.Conn) Peer { return c.(*Conn).peer }
