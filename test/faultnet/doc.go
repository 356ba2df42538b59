// Package faultnet attaches real processes to the simulated links of package netsim.
//
// In a [Network], each host is a network namespace with a TUN device, and the test process forwards the packets. No packet
// leaves the namespaces. A Network requires root, /dev/net/tun and iproute2.
//
// [TCPProxy] and [UDPProxy] need no privileges. They inject faults into the traffic to a single loopback port.
//
// Each host and each proxied socket has one goroutine, which exits when the test ends.
package faultnet
