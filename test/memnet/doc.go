// Package memnet is the network in memory on which tests run in fake time.
//
// A [Network] connects hosts. Each [Host] has one IP address, and listens and dials like an operating system. A [Process]
// owns some of a host's sockets, and loses them when it is killed. Package netsim models the delay and loss between hosts.
//
// Streams behave like TCP. They retransmit lost segments, block a writer when the window is full, and time out during a long
// partition. Packets behave like UDP, and can be lost or reordered. A [Line] can also limit the rate and the size of packets.
// Congestion control, keepalives and duplicates are not simulated.
//
// All randomness comes from one seed. Goroutine scheduling still varies, so runs with the same seed are only similar.
//
// The package has no goroutines, apart from the timer that delivers a delayed reset. A goroutine that waits for a mutex stops the fake
// clock, so complete a TLS handshake before sharing the connection.
package memnet
