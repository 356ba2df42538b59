package forwarded

import (
	"net/netip"
	"strings"
)

// ClientAddr returns the client's address from X-Forwarded-For, or else from Forwarded (RFC 7239). It starts at the peer's address from,
// and follows the entries backwards for as long as the current address is a trusted proxy and the next entry is valid. Each proxy appends
// its peer's address, so the last untrusted address is the client. Earlier entries may be forged.
func ClientAddr(from netip.Addr, proxy func(netip.Addr) bool, xForwardedFor, forwarded []string) netip.Addr {
	lines := xForwardedFor
	split := strings.Split
	element := strings.TrimSpace
	if len(lines) == 0 {
		lines = forwarded
		split = splitUnquoted
		element = func(e string) string { return parameter(e, "for") }
	}

	for i := len(lines) - 1; i >= 0; i-- {
		list := split(lines[i], ",")
		for k := len(list) - 1; k >= 0; k-- {
			if !proxy(from) {
				return from
			}
			next, ok := parseAddr(element(list[k]))
			if !ok {
				return from
			}
			from = next
		}
	}
	return from
}

// parameter returns the value of the named parameter in one element of a Forwarded header, without quotes, or "" if there is none.
func parameter(element, name string) string {
	for _, pair := range splitUnquoted(element, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(key, name) {
			return strings.Trim(value, `"`)
		}
	}
	return ""
}

// parseAddr parses an IP address with an optional port, and reports whether it is valid. It drops the port and zone, and unmaps IPv4.
func parseAddr(text string) (netip.Addr, bool) {
	if at, err := netip.ParseAddrPort(text); err == nil {
		return at.Addr().Unmap().WithZone(""), true
	}
	addr, err := netip.ParseAddr(strings.Trim(text, "[]"))
	return addr.Unmap().WithZone(""), err == nil
}

// splitUnquoted splits text at separators outside quotes. Clients may control quoted values, so splitting inside quotes
// would let a client forge its address.
func splitUnquoted(text, separator string) (parts []string) {
	quoted := false
	start := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == separator[0] && !quoted:
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:])
}
