package client

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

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
func (c *call) admit(site gateway.Site, tokens *tokenCache) (p *gateway.Problem) {
	c.Call, p = c.srv.sites.Parse(site, c.http, c.hs.peerOf(c.http.Header))
	if p != nil {
		return p
	}
	claims, p := c.authorize(tokens)
	if p != nil {
		return p
	}
	if site.Route == nil && c.srv.closesSharedPaths(&claims) {
		return gateway.Forbidden(reasonExclusive)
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
	return c.identify(&claims)
}

// authorize returns the claims of the call's token, or only the app if its server checks logins.
func (c *call) authorize(tokens *tokenCache) (claims Claims, p *gateway.Problem) {
	var err error
	switch {
	case c.ServerLogin():
		return Claims{App: c.Route.App}, nil
	case c.TokenInURL && !c.srv.cfg.URLTokens:
		err = TokenError("URL tokens are disabled; send the header Authorization: Bearer TOKEN, or start the node with --url-tokens")
	case c.Token == "":
		err = TokenError("The request has no token; log in, and send the header Authorization: Bearer TOKEN or append ?token=TOKEN")
	default:
		claims, err = tokens.verify(c.srv, c.Token)
	}
	if err == nil && c.Route != nil && claims.App != c.Route.App {
		err = errOtherApp
	}
	if errors.Is(err, ErrKeysOutdated) {
		return claims, gateway.Unavailable("not_ready", "The node cannot verify the token yet. Try again.")
	}
	if err == nil {
		return claims, nil
	}
	if !gateway.IsPreflight(c.http) {
		c.hs.countFailure("bad_token")
	}
	reason, _ := errors.AsType[TokenError](err)
	return claims, gateway.Unauthorized(cmp.Or(string(reason), "The token is invalid. Log in again."))
}

// identify applies the app's policy and the token's restriction.
func (c *call) identify(claims *Claims) *gateway.Problem {
	allowed, maxMessage := c.srv.deps.Policy(claims.App)
	room, err := wire.RoomOf(claims.App, c.Room)
	switch {
	case !allowed:
		return gateway.ProblemOf(wire.CodeUnknownApp, "App is not served here")
	case err != nil:
		return &gateway.Problem{Status: http.StatusBadRequest, Code: wire.CodeBadRoomID.String(), Message: err.Error()}
	case !claims.allowsRoom(room):
		return gateway.Forbidden(reasonWrongRoom)
	}
	if len(c.BackendVersion) > wire.MaxVersionText {
		if uses := c.srv.deps.UsesVersions; uses != nil && uses(claims.App, room) {
			return gateway.LongVersion
		}
		c.BackendVersion = "" // the parameter is the app's own
	}
	c.maxMessage = maxMessage
	c.join = JoinRequest{
		App: claims.App, Room: room, RoomName: c.Room, User: claims.User, Name: claims.Name, Data: claims.Data, Addr: c.From.Addr, Next: 1,
		Transport: wire.HTTPTransport, RoomRules: c.srv.roomRules(claims), Fate: &c.fate,
		BackendVersion: c.BackendVersion, VersionInQuery: c.VersionInQuery, Home: c.Home,
	}
	c.consumer = c.srv.consumerOf(&c.join)
	return nil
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

// tokenCache has a connection's last valid token. That is checked again after a second, in case its key was removed.
type tokenCache struct{ last atomic.Pointer[validToken] }

type validToken struct {
	token  []byte
	claims Claims
	until  time.Time
}

func (t *tokenCache) verify(s *Server, token string) (Claims, error) {
	now := time.Now()
	if last := t.last.Load(); last != nil && now.Before(last.until) && subtle.ConstantTimeCompare([]byte(token), last.token) == 1 {
		return last.claims, nil
	}
	claims, err := s.verifyToken([]byte(token))
	if until := now.Add(time.Second); err == nil && (claims.Expires.IsZero() || until.Before(claims.Expires)) {
		t.last.Store(&validToken{[]byte(token), claims, until})
	}
	return claims, err
}
