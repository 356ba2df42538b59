// Package faultnet attaches real processes to the simulated links of package netsim.
//
// In a [Network], each host is a network namespace with a TUN device, and the calling process forwards the packets. No packet
// leaves the namespaces. They have no names, so they end with their last process, even if that is killed. TCP uses cubic, whatever
// the machine's default is. A Network requires root, /dev/net/tun, iproute2 and nsenter. A [World] puts real distances between its hosts.
// [InMemory] gives a test in fake time a Network with the same faults.
//
// [TCPProxy] and [UDPProxy] need no privileges. They inject faults into the traffic to a single loopback port.
//
// Each host and each proxied socket has one goroutine, which exits when its network is closed or the test ends.
package faultnet
