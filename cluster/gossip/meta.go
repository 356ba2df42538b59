package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/memberlist"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	maxName    = 128
	maxVersion = 32
)

// Meta is the metadata that a node publishes about itself: its cluster, lease, addresses and version, and whether it is draining, serves
// DNS or has a wrong clock. It is encoded as JSON, so later versions can add fields.
type Meta struct {
	// Incarnation is an ID of the node's cluster, which distinguishes clusters that share a name and a key.
	Incarnation [16]byte     `json:"inc"`
	Lease       wire.LeaseID `json:"lease,omitzero"`
	NodeAddr    string       `json:"addr,omitzero"` // host:port of the node port
	Version     string       `json:"version,omitzero"`
	Draining    bool         `json:"draining,omitzero"`
	DNS         bool         `json:"dns,omitzero"`  // the node serves the cluster's DNS zone
	WrongClock  bool         `json:"skew,omitzero"` // the node's clock is far from a majority of all clocks
	// Stopped is the ID of the latest lease that the node held when it announced that it was stopping, or 0.
	Stopped wire.LeaseID `json:"stop,omitzero"`
	// IPv4 and IPv6 are the addresses at which clients reach the node. Either may be unset.
	IPv4 netip.Addr `json:"ipv4,omitzero"`
	IPv6 netip.Addr `json:"ipv6,omitzero"`
	// Listeners has the addresses on which the node accepts backends and clients. It is zero unless the node announces itself to SDKs.
	Listeners Listeners `json:"listen,omitzero"`
}

// Listeners are the bound addresses for backends, for WebSocket and QUIC clients, and for TCP clients.
type Listeners [3]netip.AddrPort

func (m Meta) encode() []byte {
	b, _ := json.Marshal(m) // cannot fail for these field types
	return b
}

func parseMeta(b []byte) (m Meta, err error) {
	if len(b) > memberlist.MetaMaxSize {
		return m, fmt.Errorf("node metadata is too large: %d bytes (limit %d)", len(b), memberlist.MetaMaxSize)
	}
	if !utf8.Valid(b) {
		return m, errors.New("node metadata is not valid UTF-8")
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("decode node metadata: %w", err)
	}
	return m, m.Validate()
}

// Validate returns an error if peers would reject m, because its version or an address is invalid, or its encoding is too large.
func (m Meta) Validate() error {
	switch {
	case len(m.Version) > maxVersion || !isPrintable(m.Version):
		return fmt.Errorf("invalid version %.80q: must be at most %d printable bytes", m.Version, maxVersion)
	case m.NodeAddr != "" && !isHostPort(m.NodeAddr):
		return fmt.Errorf("invalid node address %.80q: must be host:port", m.NodeAddr)
	case m.IPv4.Is6():
		return fmt.Errorf("invalid IPv4 address %q", m.IPv4)
	case m.IPv6.Unmap().Is4() || m.IPv6.Zone() != "":
		return fmt.Errorf("invalid IPv6 address %q: must not be an IPv4 address or have a zone", m.IPv6)
	case len(m.encode()) > memberlist.MetaMaxSize:
		return fmt.Errorf("node metadata exceeds %d bytes; advertise a shorter address", memberlist.MetaMaxSize)
	}
	return nil
}

func validateName(name string) error {
	if name == "" || len(name) > maxName || !isPrintable(name) {
		return fmt.Errorf("invalid node name %.150q: must be 1 to %d printable bytes", name, maxName)
	}
	return nil
}

func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func isHostPort(s string) bool {
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || !isPrintable(s) {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}
