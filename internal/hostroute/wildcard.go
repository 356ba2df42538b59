package hostroute

import (
	"errors"
	"strings"
)

// HostRule is the only rule of a route that gives each room a host: the first label of the host is the room's name.
const HostRule = "host"

const (
	wildcardPrefix = "*."
	maxLabel       = 63 // bytes
)

// ErrRoomLabel is the error for a room whose name cannot be part of a host.
var ErrRoomLabel = errors.New("a room with a host of its own needs a name of 1 to 63 lower-case letters, digits and hyphens, " +
	"without a hyphen at either end")

// CutWildcard returns the domain of a host such as *.notes.example.com. It returns any other host unchanged.
func CutWildcard(host string) (domain string, isWildcard bool) {
	return strings.CutPrefix(host, wildcardPrefix)
}

// IsLabel reports whether a name is one lower-case DNS label.
func IsLabel(name string) bool {
	isOther := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	return name != "" && len(name) <= maxLabel && name[0] != '-' && name[len(name)-1] != '-' && !strings.ContainsFunc(name, isOther)
}

// RoomOfHost returns the name of the room that a Host header names, or ErrRoomLabel. The route must have HostPerRoom.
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
