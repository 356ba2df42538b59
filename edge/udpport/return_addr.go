package udpport

import (
	"bytes"
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// returnAddr is a client's address together with the node's address to which the client sends. Replies must come from that same address
// of the node, because clients and NATs drop packets from any other. As a net.Addr, a returnAddr is the client's address.
type returnAddr struct {
	*net.UDPAddr
	source []byte // the control message that sets a packet's source; nil leaves the choice to the kernel
}

// controlSize is a buffer size that holds the packet information of IPv4 and of IPv6 together.
const controlSize = 128

// reportDestinations makes the kernel report the destination address of each received packet, if the socket listens on all addresses.
func reportDestinations(socket *net.UDPConn) {
	if !socket.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		return
	}
	// An IPv6 socket also reports the destinations of IPv4 packets. An IPv4 socket refuses the option.
	if ipv6.NewPacketConn(socket).SetControlMessage(ipv6.FlagDst, true) != nil {
		_ = ipv4.NewPacketConn(socket).SetControlMessage(ipv4.FlagDst, true) // best effort
	}
}

// sourceCache converts the control message of a received packet to the control message for the replies. It remembers the last result,
// because most packets have the same destination.
type sourceCache struct{ received, source []byte }

func (c *sourceCache) sourceFor(received []byte) []byte {
	if !bytes.Equal(received, c.received) {
		c.received = append(c.received[:0], received...)
		c.source = sourceMessage(destinationOf(received))
	}
	return c.source
}

func destinationOf(control []byte) net.IP {
	var v6 ipv6.ControlMessage
	if v6.Parse(control) == nil && v6.Dst != nil {
		return v6.Dst
	}

	var v4 ipv4.ControlMessage
	_ = v4.Parse(control) // on error, the destination stays unknown
	return v4.Dst
}

// sourceMessage returns the control message that sends a packet from ip, or nil if ip is nil.
func sourceMessage(ip net.IP) []byte {
	if ip.To4() != nil {
		return (&ipv4.ControlMessage{Src: ip}).Marshal()
	}
	return (&ipv6.ControlMessage{Src: ip}).Marshal()
}
