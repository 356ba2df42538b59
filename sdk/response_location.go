package sdk

import (
	"path"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/rawurl"
	"github.com/trunkline-edge/trunkline/wire"
)

// locationInRoom adds /room/{room} to a handler's Location, because the handler sees its paths without that prefix. It keeps a
// Location that is relative, or names a room or another host.
func locationInRoom(location string, request wire.Headers) string {
	prefix := string(request.Get("X-Forwarded-Prefix"))
	l, origin := rawurl.ParseLocation(location)
	switch {
	case prefix == "", origin == nil:
		return location
	case origin.Host != "" && !strings.EqualFold(origin.Host, string(request.Get("Host"))):
		return location
	case strings.HasPrefix(l.Path, "/room/"), strings.HasPrefix(l.Path, path.Dir(prefix)+"/"):
		return location
	}
	l.Path = prefix + l.Path
	return l.String()
}
