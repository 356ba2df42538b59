package nodeport

// The tests are external, because package clustertest imports this package.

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
