// Package ipv6 normalizes the ways in which users write an IPv6 address. It has no state and starts no goroutines.
package ipv6

import (
	"net/netip"
	"strings"
)

// Unbracket removes the brackets around an IPv6 address, as in "[fd00::2]". It returns any other text unchanged.
func Unbracket(text string) string {
	inner, opens := strings.CutPrefix(text, "[")
	inner, closes := strings.CutSuffix(inner, "]")
	if addr, _ := netip.ParseAddr(inner); opens && closes && addr.Is6() {
		return inner
	}
	return text
}

// WithoutZone removes the zone from an IPv6 address, as in "fe80::1%eth0". A zone has no meaning on another machine or in a certificate.
func WithoutZone(host string) string {
	if addr, err := netip.ParseAddr(host); err == nil && addr.Zone() != "" {
		return addr.WithZone("").String()
	}
	return host
}
