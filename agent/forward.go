package agent

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has what upgrades and requests have in common on their way to the server: the server's URL for a room, the headers that
// describe the caller, and the HTTP status for each failure of the agent.

var errRelativeRoom = &sdk.CloseError{Code: wire.CodeBadRoomID, Reason: "The room name is a relative path; choose a name without . or .."}

// serverURL returns the server's URL with the room's name in place of {room}. It rejects a room name such as "..", which would leave the
// URL's path.
func (a *Agent) serverURL(room *sdk.Room) (*url.URL, error) {
	name := room.Name()
	if strings.Contains("/"+name+"/", "/../") || name == "." {
		return nil, errRelativeRoom
	}
	return roomURL(a.cfg.ServerURL, name)
}

// mapPaths returns the translation between the client's and the server's URLs for req. server is the result of serverURL. At an app's own
// host, paths stay as they are. Elsewhere, the path of server replaces the client's prefix, which is in X-Forwarded-Prefix.
func (a *Agent) mapPaths(server *url.URL, req *http.Request) *pathMap {
	m := &pathMap{server: server, fixedParams: a.fixedParams, scheme: cmp.Or(req.Header.Get("X-Forwarded-Proto"), "http"), host: req.Host}
	if sdk.RequestFlags(req)&wire.RequestOwnHost != 0 {
		m.server = &url.URL{Scheme: server.Scheme, Host: server.Host}
	} else {
		m.prefix = req.Header.Get("X-Forwarded-Prefix")
	}
	return m
}

// describeCaller adds the Trunkline-* headers, which tell the server the room, its epoch, the region, the user's ID, name and data unless
// the caller is anonymous, and whether the caller is a server. It also adds X-Forwarded-For if that is missing. The server may trust these
// headers, because the client's node has removed any that the client has sent.
func describeCaller(header http.Header, room *sdk.Room, user string, info sdk.Info, flags wire.RequestFlags) {
	header["Trunkline-Room"] = []string{url.PathEscape(room.Name())}
	header["Trunkline-Epoch"] = []string{strconv.FormatUint(uint64(room.Epoch()), 10)}
	header["Trunkline-Region"] = []string{url.PathEscape(info.Region)}
	if flags&wire.RequestAnonymous == 0 {
		header["Trunkline-User-Id"] = []string{url.PathEscape(user)}
		header["Trunkline-User-Name"] = []string{url.PathEscape(info.Name)}
		header["Trunkline-User-Data"] = []string{url.PathEscape(string(info.Data))}
	}
	if flags&wire.RequestServer != 0 {
		header["Trunkline-Server"] = []string{"true"}
	}
	if header["X-Forwarded-For"] == nil {
		header["X-Forwarded-For"] = []string{info.Addr}
	}
}

// statusOf returns the HTTP status for a failure of the agent: 400 for a bad room name, 403 for another room's token, 503 if no server
// or process is available now, 410 for a room that has ended, and otherwise 502.
func statusOf(failure *sdk.CloseError) int {
	switch failure {
	case errRelativeRoom:
		return http.StatusBadRequest
	case errOtherRoom:
		return http.StatusForbidden
	case errServerUnreachable, errStartFailed, errKeepsFailing, errStaysOutOfMemory, errNoLease, errAgentFull, errAgentStopping,
		errUserRooms, errAddressRooms, errUserStarts, errAddressStarts:
		return http.StatusServiceUnavailable
	case errMatchOver, errRoomClosed:
		return http.StatusGone
	}
	return http.StatusBadGateway
}
