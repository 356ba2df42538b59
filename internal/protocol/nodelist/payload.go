package nodelist

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Append appends the payload of a Nodes frame to dst: the addresses as IP:PORT, separated by spaces.
func Append(dst []byte, addrs ...netip.AddrPort) []byte {
	for i, addr := range addrs {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst = addr.AppendTo(dst)
	}
	return dst
}

// Parse returns the addresses in the payload of a Nodes frame, which are separated by spaces. It fails if one is not IP:PORT, or if there
// are more than wire.MaxNodes.
func Parse(payload []byte) (addrs []netip.AddrPort, err error) {
	if len(payload) == 0 {
		return nil, nil
	}
	for text := range strings.SplitSeq(string(payload), " ") {
		addr, err := netip.ParseAddrPort(text)
		if err != nil || addr.Port() == 0 || addr.Addr().Zone() != "" {
			return nil, fmt.Errorf("invalid node address %.64q: must be IP:PORT", text)
		}
		if addrs = append(addrs, addr); len(addrs) > wire.MaxNodes {
			return nil, fmt.Errorf("more than %d node addresses", wire.MaxNodes)
		}
	}
	return addrs, nil
}
