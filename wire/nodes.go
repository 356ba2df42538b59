package wire

import (
	"fmt"
	"net/netip"
	"strings"
)

// FeatureNodes allows the frame Nodes. The two ends add it to OurHello.
const FeatureNodes Features = 128

// MaxNodes is the largest number of addresses in a Nodes frame.
const MaxNodes = 16

// AppendNodes appends the payload of a Nodes frame to dst.
func AppendNodes(dst []byte, addrs ...netip.AddrPort) []byte {
	for i, addr := range addrs {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst = addr.AppendTo(dst)
	}
	return dst
}

// ParseNodes returns the addresses in the payload of a Nodes frame.
func ParseNodes(payload []byte) (addrs []netip.AddrPort, err error) {
	if len(payload) == 0 {
		return nil, nil
	}
	for text := range strings.SplitSeq(string(payload), " ") {
		addr, err := netip.ParseAddrPort(text)
		if err != nil || addr.Port() == 0 || addr.Addr().Zone() != "" {
			return nil, fmt.Errorf("invalid node address %.64q: must be IP:PORT", text)
		}
		if addrs = append(addrs, addr); len(addrs) > MaxNodes {
			return nil, fmt.Errorf("more than %d node addresses", MaxNodes)
		}
	}
	return addrs, nil
}
