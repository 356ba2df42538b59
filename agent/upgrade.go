package agent

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/websocket"
	"github.com/trunkline-edge/trunkline/internal/network/websocket/deflate"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

const protocolHeader = "Sec-Websocket-Protocol"

// connectionHeaders lists the headers that describe one connection, such as Upgrade and Sec-Websocket-Key. They are not copied between
// the client's upgrade and the agent's, in either direction.
var connectionHeaders = []string{
	"Connection", "Keep-Alive", "Upgrade", "Content-Length", "Transfer-Encoding", "Trailer",
	"Sec-Websocket-Key", "Sec-Websocket-Accept", "Sec-Websocket-Extensions", protocolHeader,
}

var (
	errOtherProtocol  = &sdk.CloseError{Code: wire.CodeRestart, Reason: "The restarted server has chosen another subprotocol; reconnect"}
	errHeadersTooLong = &sdk.CloseError{Code: wire.CodeInternal, Reason: "The server's response headers exceed 20 KiB"}
	errRefusedUpgrade = &sdk.CloseError{Code: wire.CodePolicy, Reason: "The server refused the upgrade"}
)

// upgrade has the state of a client's WebSocket handshake, which the agent answers with its server's response. The relay's goroutine owns
// it. A session without a RequestHead has the zero value.
type upgrade struct {
	flags      wire.RequestFlags  // of the client's request
	paths      *pathMap           // nil at /agent/
	offered    []string           // subprotocols
	extensions string             // the agent's offer; it asks for compression only if the client can get it
	isPending  bool               // the client has no response yet
	chosen     *string            // the subprotocol in this agent's response; nil until it has sent one
	deflates   bool               // the server has accepted compression
	refusal    *websocket.Refusal // the result of the last dial, if the client is to get it; or nil
}

// forwardUpgrade copies the subprotocols and the offer of compression from a client's upgrade request, for the relay's own upgrades at
// the server. For a client that is not at /agent/, it also copies the path and the headers.
func (r *relay) forwardUpgrade(req *http.Request) {
	r.upgrade = upgrade{flags: sdk.RequestFlags(req), isPending: !r.session.Resumed()}
	for name := range strings.SplitSeq(strings.Join(req.Header[protocolHeader], ","), ",") {
		name = strings.TrimSpace(name)
		if name != "" {
			r.upgrade.offered = append(r.upgrade.offered, name)
		}
	}

	if deflate.Accept(strings.Join(req.Header.Values(deflate.Header), ",")) != "" {
		r.upgrade.extensions = deflate.Offer
	}
	if r.upgrade.flags&wire.RequestAgentPath != 0 {
		return
	}

	r.upgrade.paths = r.agent.mapPaths(r.url, req)
	r.url = r.upgrade.paths.toServer(sdk.RequestTarget(req))
	r.host = req.Host
	r.header = req.Header
	for _, name := range append(connectionHeaders, "Sec-Websocket-Version") {
		delete(r.header, name)
	}
}

// passesRefusal reports whether the client receives a refusal as an HTTP response, and not as a close code. That is so while its upgrade
// is unanswered, unless it is at /agent/.
func (u *upgrade) passesRefusal() bool { return u.isPending && u.paths != nil }

// explainDial keeps the server's refusal in u.refusal and returns errRefusedUpgrade, if the client is to get that refusal as its
// response. Otherwise it returns err. A gateway's 502 or 504 also returns err, because it means that the server is down.
func (u *upgrade) explainDial(err error) error {
	if !u.passesRefusal() {
		return err
	}
	u.refusal, _ = errors.AsType[*websocket.Refusal](err)
	if u.refusal == nil || u.refusal.Status == http.StatusBadGateway || u.refusal.Status == http.StatusGatewayTimeout {
		return err
	}
	return errRefusedUpgrade
}

// acceptUpgrade answers a waiting client with status 101 and the server's subprotocol and headers. For a client that has its answer
// already, it returns errOtherProtocol if the server has now chosen another subprotocol.
func (r *relay) acceptUpgrade(conn *websocket.Conn) error {
	u := &r.upgrade
	if !u.isPending {
		if u.chosen != nil && *u.chosen != conn.Protocol {
			return errOtherProtocol
		}
		return nil
	}

	var header http.Header
	if u.paths != nil {
		header = conn.Header
	}
	// Move the chosen subprotocol to the front of the offers for later dials. The other offers stay, because some clients send a token
	// among them.
	if i := slices.Index(u.offered, conn.Protocol); i > 0 {
		u.offered = slices.Concat(u.offered[i:i+1], u.offered[:i], u.offered[i+1:])
	}

	u.chosen = &conn.Protocol
	u.deflates = conn.Header.Get(deflate.Header) != ""
	return r.respond(http.StatusSwitchingProtocols, header, conn.Protocol, nil)
}

// refuseUpgrade answers a client whose upgrade is still pending when its session fails. The client gets the server's own refusal, or
// else an HTTP error for the failure. A client at /agent/ gets status 101 instead, because it expects a close code.
func (r *relay) refuseUpgrade(failure *sdk.CloseError) {
	switch u := &r.upgrade; {
	case !u.isPending:
		return
	case u.paths == nil: // a client at /agent/ expects a close code, and a browser first needs one of its subprotocols
		_ = r.respond(http.StatusSwitchingProtocols, nil, append(u.offered, "")[0], nil) // the offer has fitted into a head
		return
	case u.refusal != nil:
		u.paths.rewriteLocation(u.refusal.Header)
		err := r.respond(u.refusal.Status, u.refusal.Header, "", u.refusal.Body)
		if err == nil {
			return
		}
		failure = errHeadersTooLong
	}
	_ = r.respond(statusOf(failure), http.Header{"Content-Type": {"text/plain; charset=utf-8"}}, "", []byte(failure.Reason+"\n"))
}

// respond answers the client's pending upgrade with a status, a subprotocol, headers and a body, and marks it as answered. Before status
// 101, it also sends the agent's hello. It leaves out the headers that are invalid or describe the connection. If the others are too long,
// it sends nothing and returns errHeadersTooLong.
func (r *relay) respond(status int, header http.Header, protocol string, body []byte) error {
	head := wire.ResponseHead{Flags: wire.ResponseWhole, Status: uint16(status)}
	if protocol != "" {
		head.Headers = wire.AppendHeader(nil, "Sec-WebSocket-Protocol", protocol)
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		for _, value := range header[name] {
			if line := wire.AppendHeader(nil, name, value); line.Valid() && passesInResponse(status, name) {
				head.Headers = append(head.Headers, line...)
			}
		}
	}
	if head.Check() != nil {
		return errHeadersTooLong
	}

	if status == http.StatusSwitchingProtocols {
		head.Flags = wire.ResponseMarked
		if r.upgrade.deflates {
			head.Flags |= wire.ResponseDeflate
		}
		r.sendHello() // no earlier, because another agent can take over a session only until its first message
	}

	r.upgrade.isPending = false
	_ = r.session.Send(append(head.Append(nil), body...)) // fails only if the session has ended
	return nil
}

// passesInResponse reports whether the client gets a header of the server's response. Headers about the connection do not pass, except
// Upgrade with status 426, where it names the required protocol.
func passesInResponse(status int, name string) bool {
	return !slices.Contains(connectionHeaders, name) || status == http.StatusUpgradeRequired && name == "Upgrade"
}
