package agent

import (
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file prevents a token for one room from reaching the server's other rooms, by applying the app's rules to the URL and headers
// that the server would receive. The client's node has the token and the rules, but only the agent knows that URL.

var errOtherRoom = &sdk.CloseError{
	Code: wire.CodeBadToken, Reason: "The token is for another room than the one that the app's rules find in the server's URL or headers",
}

// checkRequest returns errOtherRoom if, by the app's rules, the URL or the headers that the server would receive for req name another
// room, or if the rules are invalid. A request without rules passes. server is the result of serverURL.
func (a *Agent) checkRequest(room *sdk.Room, server *url.URL, req *http.Request) error {
	rules := sdk.RequestRoomRules(req)
	if len(rules) == 0 {
		return nil
	}
	return a.checkRooms(rules, room, a.mapPaths(server, req).toServer(sdk.RequestTarget(req)), clientHeaders(req.Header, req.Host))
}

// checkUpgrade returns errOtherRoom if, by the app's rules, the WebSocket upgrade that the server would receive names another room, or if
// the rules are invalid. A session without rules passes.
func (r *relay) checkUpgrade() error {
	rules := r.session.RoomRules()
	if len(rules) == 0 {
		return nil
	}
	header := clientHeaders(r.header, r.host)
	header[protocolHeader] = r.upgrade.offered
	return r.agent.checkRooms(rules, r.session.Room(), r.url, header)
}

func (a *Agent) checkRooms(rules []byte, room *sdk.Room, u *url.URL, header http.Header) error {
	guard, err := hostroute.NewGuard(rules, room.ID())
	if err != nil {
		a.warn("refusing a token for one room, because the agent cannot apply the app's rules", err)
		return errOtherRoom
	}
	if !guard.Allows(u.RequestURI(), header) {
		return errOtherRoom
	}
	return nil
}

// clientHeaders returns a copy of header with Host, and without the headers in which the agent itself describes the caller.
func clientHeaders(header http.Header, host string) http.Header {
	header = maps.Clone(header)
	maps.DeleteFunc(header, func(name string, _ []string) bool { return strings.HasPrefix(name, "Trunkline-") })
	header["Host"] = []string{host}
	return header
}
