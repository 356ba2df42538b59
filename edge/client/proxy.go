package client

import (
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"strings"
)

const (
	proxySignature1 = "PROXY "
	proxySignature2 = "\r\n\r\n\x00\r\nQUIT\n"
	maxProxyLine    = 107 // maximum length of a version 1 header, in bytes
)

var errNoProxyHeader = errors.New("missing or malformed PROXY header")

// readProxyHeader reads exactly one PROXY header of version 1 or 2 and returns the client's address. It returns the zero
// Addr if the header carries no IP address, as in a health check.
func readProxyHeader(r io.Reader) (netip.Addr, error) {
	var space [maxProxyLine]byte
	b := space[:len(proxySignature2)] // every valid header is at least this long
	if _, err := io.ReadFull(r, b); err != nil {
		return netip.Addr{}, err
	}
	if string(b) == proxySignature2 {
		return readProxyHeaderV2(r)
	}
	if !strings.HasPrefix(string(b), proxySignature1) {
		return netip.Addr{}, errNoProxyHeader
	}

	for b[len(b)-1] != '\n' {
		if len(b) == cap(b) {
			return netip.Addr{}, errNoProxyHeader
		}
		b = b[:len(b)+1]
		if _, err := io.ReadFull(r, b[len(b)-1:]); err != nil {
			return netip.Addr{}, err
		}
	}

	line, ok := strings.CutSuffix(string(b), "\r\n")
	fields := strings.Split(line, " ")
	switch {
	case ok && fields[1] == "UNKNOWN":
		return netip.Addr{}, nil
	case !ok || len(fields) != 6 || fields[1] != "TCP4" && fields[1] != "TCP6":
		return netip.Addr{}, errNoProxyHeader
	}
	addr, err := netip.ParseAddr(fields[2]) // accept either family, because nginx may label an IPv4 address TCP6
	if err != nil {
		return netip.Addr{}, errNoProxyHeader
	}
	return addr.Unmap().WithZone(""), nil
}

// beginsWithProxyHeader reports whether b has at least four bytes, and they begin the signature of a PROXY header of version 1 or 2.
func beginsWithProxyHeader(b []byte) bool {
	return len(b) >= 4 && (string(b[:4]) == proxySignature1[:4] || string(b[:4]) == proxySignature2[:4])
}

// readProxyHeaderV2 reads the rest of a version 2 PROXY header after its signature, and returns the source address, or the zero Addr if the
// header has no IP address. The format is:
//
//	u4 version | u4 command | u4 family | u4 protocol | u16 length | source address | ...
func readProxyHeaderV2(r io.Reader) (addr netip.Addr, err error) {
	var b [4 + 16]byte
	if _, err := io.ReadFull(r, b[:4]); err != nil {
		return addr, err
	}

	const local, proxied = 0x20, 0x21
	size := 0
	left := int64(binary.BigEndian.Uint16(b[2:]))
	// Family 1 is IPv4, and family 2 is IPv6. Any other valid header leaves size at 0, which results in the zero Addr.
	switch {
	case b[0] != local && b[0] != proxied:
		return addr, errNoProxyHeader
	case b[0] == proxied && b[1]>>4 == 1:
		size = 4
	case b[0] == proxied && b[1]>>4 == 2:
		size = 16
	}
	if left < int64(2*size+4) && size > 0 { // the header must have two addresses and two ports
		return addr, errNoProxyHeader
	}

	if _, err := io.ReadFull(r, b[4:4+size]); err != nil {
		return addr, err
	}
	if _, err := io.CopyN(io.Discard, r, left-int64(size)); err != nil {
		return addr, err
	}
	addr, _ = netip.AddrFromSlice(b[4 : 4+size])
	return addr.Unmap(), nil
}
