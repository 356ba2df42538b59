package hostroute

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/trunkline-edge/trunkline/wire"
)

// HostRule is the only rule of a route that gives each room a host: the first label of the host is the room's name.
const HostRule = "host"

const (
	wildcardPrefix = "*."
	maxLabel       = 63 // bytes
	// maxWildcard is the maximum size of a wildcard host in bytes. It leaves space within MaxHost for "wildcard_", which stands for the
	// star in the name of a certificate's record.
	maxWildcard = MaxHost - 8
)

// ErrRoomLabel is the error for a room whose name cannot be part of a host.
var ErrRoomLabel = errors.New("a room with a host of its own needs a name of 1 to 63 lower-case letters, digits and hyphens, " +
	"without a hyphen at either end; for any other name, use the room's ID, as 'trunkline token --link' does")

// CutWildcard removes the leading "*." from a host such as *.notes.example.com, and reports whether it was there. It returns any other host
// unchanged.
func CutWildcard(host string) (domain string, isWildcard bool) {
	return strings.CutPrefix(host, wildcardPrefix)
}

// ParseRouteHost validates and normalizes a host like [ParseHost], but also accepts a wildcard such as *.notes.example.com or
// {room}.notes.example.com, which it returns with a star. It refuses a wildcard that is too long, or whose domain is a public suffix.
func ParseRouteHost(text string) (string, error) {
	address := strings.Replace(strings.TrimSpace(text), roomSegment+".", wildcardPrefix, 1)
	if domain, err := ParseHost(strings.TrimPrefix(address, ".")); err == nil && strings.HasPrefix(address, ".") {
		return "", fmt.Errorf("invalid host %.100q: it begins with a dot; use '*.%s' for a host for each room, or %[2]s for that one host", text, domain)
	}

	scheme, rest, isWildcard := strings.Cut(address, wildcardPrefix)
	if !isWildcard || scheme != "" && !strings.HasSuffix(scheme, "://") {
		return ParseHost(address)
	}

	// ParseHost accepts no star, so a sample label stands in for it, and is replaced again in the result and in an error.
	const room = "room."
	host, err := ParseHost(scheme + room + rest)
	if err != nil {
		return "", errors.New(strings.Replace(err.Error(), room, wildcardPrefix, 1))
	}

	domain := strings.TrimPrefix(host, room)
	suffix, isICANN := publicsuffix.PublicSuffix(domain)
	switch host = wildcardPrefix + domain; {
	case isICANN && suffix == domain:
		return "", fmt.Errorf("invalid host %q: anyone can register names under %s; use a domain of your own, as in *.notes.example.com", host, domain)
	case len(host) > maxWildcard:
		return "", fmt.Errorf("invalid host %q: a wildcard has at most %d bytes", host, maxWildcard)
	}
	return host, nil
}

// Takes reports whether a route's host matches a name. A plain host matches only itself, and a wildcard every name below its domain, at any
// depth, but not that domain itself.
func Takes(host, name string) bool {
	domain, isWildcard := CutWildcard(host)
	if !isWildcard {
		return name == host
	}
	return name != domain && Within(name, domain)
}

// IsLabel reports whether a name is one lower-case DNS label: 1 to 63 letters, digits and hyphens, without a hyphen at either end.
func IsLabel(name string) bool {
	isOther := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	if name == "" || len(name) > maxLabel {
		return false
	}
	return name[0] != '-' && name[len(name)-1] != '-' && !strings.ContainsFunc(name, isOther)
}

// LabelsOf returns the DNS labels that can begin a room's own host: the room's name, if that is a label which browsers accept, and then
// the room's ID.
func LabelsOf(room wire.RoomID, name string) []string {
	if IsLabel(name) && !strings.HasPrefix(name, "xn--") { // browsers refuse most labels with that prefix
		return []string{name, room.String()}
	}
	return []string{room.String()}
}

// NeedsRoomTokens reports whether the route accepts only tokens for one room, and not those valid in every room, which any visitor can get
// as a guest. It does if each room has a host of its own, and the node, not the app's server, checks logins.
func (r *Route) NeedsRoomTokens() bool { return r.HostPerRoom && !r.ServerLogin }

// RoomOfHost returns the first label of a Host header as the room's name. It returns ErrRoomLabel unless that label is valid and the rest
// is the domain of the route's wildcard. The route must have HostPerRoom.
//
// Upper case is refused and not folded, because "Plan" and "plan" are different rooms at every other entrance.
func (r *Route) RoomOfHost(header string) (name string, err error) {
	name, rest, _ := strings.Cut(header, ".")
	domain, _ := CutWildcard(r.Host)
	if !IsLabel(name) || HostOf(rest) != domain {
		return "", ErrRoomLabel
	}
	return name, nil
}
