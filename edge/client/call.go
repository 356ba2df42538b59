package client

import (
	"cmp"
	"context"
	"net/http"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/gateway"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/internal/ratelimit"
	"github.com/trunkline-edge/trunkline/wire"
)

// headSpace is more than the node adds to the head of a request or a response.
const headSpace = 2 << 10

// call is what an HTTP request and an upgrade for a room have in common. This file admits a call, and forward.go runs its attempts.
type call struct {
	gateway.Call
	srv  *Server
	hs   *handshake
	http *http.Request

	// Set by admit.
	join       JoinRequest
	flags      wire.RequestFlags
	maxMessage int
	consumer   ratelimit.Consumer
	places     places

	fate    delivery.Request
	ctx     context.Context // ends when the client leaves, or with stop
	cancel  context.CancelFunc
	stopped atomic.Pointer[gateway.Problem] // from the first call of stop
}

func (c *call) init(ctx context.Context, hs *handshake, r *http.Request) {
	c.srv, c.hs, c.http = hs.srv, hs, r
	c.ctx, c.cancel = context.WithCancel(ctx)
}

// admit finds the room, checks the token, and fills in c.join except for its head.
func (c *call) admit(site gateway.Site, tokens *entrance.TokenCache) (p *gateway.Problem) {
	c.Call, p = c.srv.sites.Parse(site, c.http, c.srv.addresses.Peer(c.hs.nc, c.hs.sourceAddr, c.http.Header))
	if p != nil {
		return p
	}
	claims, p := c.authorize(tokens)
	if p != nil {
		return p
	}
	if site.Route == nil {
		if refusal := c.srv.admitter.CheckSharedPath(&claims); refusal != nil {
			return problemOfAdmission(refusal)
		}
	}
	if site.Route != nil {
		c.flags |= wire.RequestOwnHost
	}
	if site.ServerLogin() {
		c.flags |= wire.RequestAnonymous
	}
	if claims.Server {
		c.flags |= wire.RequestServer
	}
	return c.enterRoom(claims)
}

// authorize returns the claims of the call's token, or only the app if its server checks logins.
func (c *call) authorize(tokens *entrance.TokenCache) (claims Claims, p *gateway.Problem) {
	var err error
	switch {
	case c.ServerLogin():
		return Claims{App: c.Route.App}, nil
	case c.TokenInURL && !c.srv.cfg.URLTokens:
		err = TokenError("URL tokens are disabled; send the header Authorization: Bearer TOKEN, or start the node with --url-tokens")
	case c.Token == "":
		err = TokenError("The request has no token; log in, and send the header Authorization: Bearer TOKEN or append ?token=TOKEN")
	default:
		claims, err = c.srv.admitter.VerifyCached(tokens, c.Token)
	}
	if err == nil && c.Route != nil {
		err = claims.CheckApp(c.Route.App)
	}
	if err == nil {
		return claims, nil
	}
	refusal := entrance.RefuseToken(err)
	if refusal.Code == wire.CodeTryLater {
		return claims, gateway.Unavailable("not_ready", "The node cannot verify the token yet. Try again.")
	}
	if !gateway.IsPreflight(c.http) {
		c.hs.countFailure("bad_token")
	}
	return claims, gateway.Unauthorized(cmp.Or(refusal.Reason, "The token is invalid. Log in again."))
}

// enterRoom admits the claims to the call's room.
func (c *call) enterRoom(claims Claims) *gateway.Problem {
	admitted, refusal := c.srv.admitter.Admit(claims)
	if refusal != nil {
		return problemOfAdmission(refusal)
	}
	room, refusal := admitted.FindRoom(c.Room)
	if refusal != nil {
		return problemOfAdmission(refusal)
	}
	join, refusal := admitted.Join(room, c.From.Addr, wire.HTTPTransport)
	if refusal != nil {
		return problemOfAdmission(refusal)
	}
	if len(c.BackendVersion) > wire.MaxVersionText {
		if uses := c.srv.deps.UsesVersions; uses != nil && uses(claims.App, room) {
			return gateway.LongVersion
		}
		c.BackendVersion = "" // the parameter is the app's own
	}
	join.RoomName = c.Room
	join.Fate = &c.fate
	join.BackendVersion = c.BackendVersion
	join.VersionInQuery = c.VersionInQuery
	join.Home = c.Home
	c.join = join
	c.maxMessage = admitted.MaxMessage
	c.consumer = c.srv.apps.ConsumerOf(&c.join)
	return nil
}

// problemOfAdmission returns the response to a valid token that does not open the room.
func problemOfAdmission(why *Refusal) *gateway.Problem {
	switch why.Code {
	case wire.CodeUnknownApp:
		return gateway.ProblemOf(why.Code, why.Reason)
	case wire.CodeBadRoomID:
		return &gateway.Problem{Status: http.StatusBadRequest, Code: why.Code.String(), Message: why.Reason}
	}
	return gateway.Forbidden(why.Reason)
}

// encodeHead returns the wire.RequestHead for the backend, with further flags and headers.
func (c *call) encodeHead(flags wire.RequestFlags, framing wire.Headers) []byte {
	buf := pipe.TakeBuffer(headSpace)
	defer pipe.ReturnBuffer(buf)
	head := wire.RequestHead{Flags: c.flags | flags, Method: append(buf, c.http.Method...)}
	head.Target = c.AppendTarget(head.Method[len(head.Method):])
	head.Headers = append(c.AppendHeaders(head.Target[len(head.Target):]), framing...)
	return head.Append(make([]byte, 0, 8+len(head.Method)+len(head.Target)+len(head.Headers)))
}
