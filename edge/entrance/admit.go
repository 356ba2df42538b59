package entrance

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file admits a client in three steps, each of which needs the result of the one before:
//
//	Admitter.Verify    the token is valid
//	Admitter.Admit     the node serves the token's app, and the app accepts such a token (AdmitAt, on an app's own host)
//	Admission.Join     the token opens the room, which yields the JoinRequest
//
// The steps are separate calls, because some protocols name the room in a later message than the token, and the app's size limit
// already applies to that message.
//
// A new entrance must make these three calls. It must also make each of the following that applies, because no step includes them:
//
//	Claims.CheckApp             after Verify, if the client's URL, host or first message has named an app
//	Admitter.CheckSharedPath    before Join, if the client has come to /room/ or /agent/
//	Admission.CheckCreate       before the entrance creates a room for the client
//
// The entrances differ in the order of their refusals: /room/ checks the shared path before Admit, and /agent/ after it.
//
// The HTTP API names the app in its path and enters no room, so it takes the first two steps in the other order:
//
//	Admitter.CheckPolicy     the node serves the app
//	Admitter.VerifyForApp    the token is valid for all rooms of that app

// HandshakeTimeout is how long a client has to send its request after connecting.
const HandshakeTimeout = 10 * time.Second

// Claims are the identity and restrictions that a verified token carries: the app, the user and display name, the only room that it opens
// (if any), data for the backend, the expiry, and whether it is for one of the app's servers.
type Claims struct {
	App     wire.AppID
	User    string
	Name    string    // the user's display name, if any
	Room    string    // if set, the token is valid only for this room
	Data    []byte    // passed to the backend; read-only
	Expires time.Time // zero if the token never expires
	Server  bool      // the app's secret has signed the token for one of the app's servers
	Grant   Grant     // the session or request ends when the app withdraws it
}

// Authenticator verifies client tokens. Implementations must be safe for concurrent use. If Verify returns an error, the
// server rejects the client.
type Authenticator interface {
	Verify(token []byte) (Claims, error)
}

// ErrKeysOutdated is returned by an Authenticator that may be missing a token's signing key. The server then asks the client
// to retry.
var ErrKeysOutdated = errors.New("the node's signing keys may be outdated")

// TokenError is an Authenticator's explanation of a rejected token. The server sends its text to the client as the close
// reason. The text of any other error stays hidden from the client.
type TokenError string

func (e TokenError) Error() string { return string(e) }

const (
	errOtherApp     TokenError = "The token is for another app; check the client's app ID, or get a token for this app"
	errOtherSession TokenError = "The new token is for another app, user or room; renew the token with the same claims"
)

// ErrTokenSize rejects a token above wire.MaxToken.
var ErrTokenSize = TokenError(fmt.Sprintf("The token exceeds the limit of %d bytes; put less data in it", wire.MaxToken))

const (
	reasonWrongRoom = "The token is for another room"
	reasonAllRooms  = "The app's rooms have hosts of their own, so a client needs a token for one room; get it from the app's server"
)

// ErrOneRoom means that a token is valid, but only for one room, while the call needs one for the whole app.
const ErrOneRoom = TokenError(reasonWrongRoom)

// AppPolicy reports whether the node serves an app, and returns the app's maximum message size in bytes. It must not block.
type AppPolicy func(app wire.AppID) (allowed bool, maxMessage int)

// AppSettings are an app's size limits for request bodies and agent messages, and its choice of compression, combined with the node's
// defaults.
type AppSettings struct {
	// MaxBody is the size limit of a request body that streams, in bytes, and MaxBodyFlag the flag that has set it.
	MaxBody     int64
	MaxBodyFlag string
	// MaxAgentMessage is the size limit of a plain WebSocket client's message to a server behind an agent, in bytes.
	MaxAgentMessage int
	// Compression lets the node accept permessage-deflate. Without it, a WebSocket is compressed only if the backend has accepted that.
	Compression bool
}

// Admitter decides who may enter which room: it verifies tokens, and checks them against the app's policy and routes. Its fields never
// change, and it is safe for concurrent use.
type Admitter struct {
	Auth   Authenticator // never nil
	Policy AppPolicy     // never nil
	// AppRoutes returns the rules that an app's routes impose on all its clients. It must not block, and is nil if no app has routes.
	AppRoutes func(wire.AppID) hostroute.App
}

// Verify returns the claims of a valid token. It rejects a token above wire.MaxToken, and claims that are too large for the Open frame to
// the backend.
func (a *Admitter) Verify(token []byte) (Claims, error) {
	if len(token) > wire.MaxToken {
		return Claims{}, ErrTokenSize
	}
	return a.authenticate(token)
}

// VerifyForApp returns the claims of a token that is valid for the app, and not only for one of its rooms. It leaves the check of the
// token's size to the Authenticator, which counts the tokens that it refuses.
func (a *Admitter) VerifyForApp(token []byte, app wire.AppID) (Claims, error) {
	claims, err := a.authenticate(token)
	if err != nil {
		return Claims{}, err
	}
	if err := claims.CheckApp(app); err != nil {
		return Claims{}, err
	}
	if claims.isForOneRoom() {
		return Claims{}, ErrOneRoom
	}
	return claims, nil
}

func (a *Admitter) authenticate(token []byte) (Claims, error) {
	claims, err := a.Auth.Verify(token)
	switch {
	case err != nil:
		return claims, err
	case len(claims.User) > wire.MaxUser:
		return claims, fmt.Errorf("user ID in token is %d bytes, limit is %d", len(claims.User), wire.MaxUser)
	case len(claims.Name) > wire.MaxName:
		return claims, fmt.Errorf("display name in token is %d bytes, limit is %d", len(claims.Name), wire.MaxName)
	case len(claims.Data) > wire.MaxJoinData:
		return claims, fmt.Errorf("application data in token is %d bytes, limit is %d", len(claims.Data), wire.MaxJoinData)
	}
	return claims, nil
}

// TokenCache has a connection's last valid token with its claims, so that the next request need not verify it again. The zero value is
// empty, and it is safe for concurrent use.
type TokenCache struct{ last atomic.Pointer[validToken] }

// validToken is a verified token with its claims, and the time until which they may be reused. It never changes in a TokenCache.
type validToken struct {
	token  []byte
	claims Claims
	until  time.Time // before claims.Expires
}

// VerifyCached returns the claims of a valid token as Verify does, and keeps them in a connection's cache, to reuse them if the next
// request has the same token. After a second it verifies the token again, in case its key was removed. It does not cache a token that
// expires within that second.
func (a *Admitter) VerifyCached(cache *TokenCache, token string) (Claims, error) {
	now := time.Now()
	if last := cache.last.Load(); last != nil && now.Before(last.until) && subtle.ConstantTimeCompare([]byte(token), last.token) == 1 {
		return last.claims, nil
	}
	claims, err := a.Verify([]byte(token))
	if until := now.Add(time.Second); err == nil && (claims.Expires.IsZero() || until.Before(claims.Expires)) {
		cache.last.Store(&validToken{[]byte(token), claims, until})
	}
	return claims, err
}

// VerifyRenewal verifies a token that extends a session, and returns its claims. It fails unless the token is valid for the session's app,
// user and room. It also fails if the token is for all rooms while the app requires tokens for a single room.
func (a *Admitter) VerifyRenewal(token []byte, app wire.AppID, user string, room wire.RoomID) (Claims, error) {
	claims, err := a.Auth.Verify(token)
	if err != nil {
		return Claims{}, err
	}
	if claims.App != app || claims.User != user || !claims.allowsRoom(room) {
		return Claims{}, errOtherSession
	}
	if a.lacksRoom(&claims) {
		return Claims{}, TokenError(reasonAllRooms)
	}
	return claims, nil
}

// CheckApp returns an error unless the token is for the app that the client's URL, host or first message has named.
func (c *Claims) CheckApp(named wire.AppID) error {
	if c.App != named {
		return errOtherApp
	}
	return nil
}

func (c *Claims) isForOneRoom() bool { return c.Room != "" }

func (c *Claims) allowsRoom(room wire.RoomID) bool {
	if !c.isForOneRoom() {
		return true
	}
	only, err := wire.RoomOf(c.App, c.Room)
	return err == nil && only == room
}

// RefuseToken returns what a client may learn about the error of its token: wire.CodeTryLater if the token may be valid, and
// otherwise wire.CodeBadToken, with a reason only for a TokenError.
func RefuseToken(err error) *Refusal {
	if errors.Is(err, ErrKeysOutdated) {
		return &Refusal{Code: wire.CodeTryLater}
	}
	reason, _ := errors.AsType[TokenError](err)
	return &Refusal{Code: wire.CodeBadToken, Reason: string(reason)}
}

// CheckSharedPath refuses a client at /room/ or /agent/ with CodePolicy if its app has closed these paths. The app's own servers pass.
func (a *Admitter) CheckSharedPath(claims *Claims) *Refusal {
	if a.routesFor(claims).Exclusive {
		return &Refusal{Code: wire.CodePolicy, Reason: "The app has closed /room/ and /agent/; use its own host"}
	}
	return nil
}

// routesFor returns the rules that the app's routes impose on a client. It returns none for the app's own servers, because their secret
// could sign any token.
func (a *Admitter) routesFor(claims *Claims) hostroute.App {
	if a.AppRoutes == nil || claims.Server {
		return hostroute.App{}
	}
	return a.AppRoutes(claims.App)
}

// Admission has the verified claims and the message size limit of a client whose app the node serves, and which has yet to enter a room.
// Only an Admitter returns a usable one.
type Admission struct {
	Claims
	MaxMessage int // the app's size limit for a message, in bytes

	admitter *Admitter // nil only in the zero value
}

// CheckPolicy returns an app's size limit for a message, in bytes, together with a refusal if the node does not serve the app.
func (a *Admitter) CheckPolicy(app wire.AppID) (maxMessage int, refusal *Refusal) {
	allowed, maxMessage := a.Policy(app)
	if !allowed {
		return maxMessage, &Refusal{Code: wire.CodeUnknownApp, Reason: "App is not served here"}
	}
	return maxMessage, nil
}

// Admit checks the verified claims of a client that has not come by an app's own host, and returns an Admission with the app's size limit.
// It refuses an app that the node does not serve, and a token for all rooms if the app's routes require tokens for a single room.
func (a *Admitter) Admit(claims Claims) (Admission, *Refusal) { return a.AdmitAt(nil, claims) }

// AdmitAt returns the Admission of a client that has come by a route of an app's own host, or by none if route is nil. It refuses an app
// that the node does not serve, and a token for all rooms if the app requires tokens for a single room. On a route, it refuses such a token
// only if that very route requires this, whatever the app's other routes require.
func (a *Admitter) AdmitAt(route *hostroute.Route, claims Claims) (Admission, *Refusal) {
	maxMessage, refusal := a.CheckPolicy(claims.App)
	if refusal != nil {
		return Admission{}, refusal
	}
	if (route == nil || route.NeedsRoomTokens()) && a.lacksRoom(&claims) {
		return Admission{}, &Refusal{Code: wire.CodePolicy, Reason: reasonAllRooms}
	}
	return Admission{Claims: claims, MaxMessage: maxMessage, admitter: a}, nil
}

// lacksRoom reports whether a client's token is valid for all rooms, although its app requires tokens for a single room.
func (a *Admitter) lacksRoom(claims *Claims) bool {
	return !claims.isForOneRoom() && a.routesFor(claims).NeedsRoomTokens
}

// FindRoom returns the app's room with the given name or ID, or a refusal if text is neither. If the app's rooms have hosts of their own
// and text is the ID of the token's room, the result gets the name in the token, because many names cannot be part of a host name.
func (a *Admission) FindRoom(text string) (Room, *Refusal) {
	room, err := ParseRoom(a.App, text)
	if err != nil {
		return Room{}, &Refusal{Code: wire.CodeBadRoomID, Reason: err.Error()}
	}

	if room.name == "" && a.isForOneRoom() && a.admitter.routesFor(&a.Claims).NeedsRoomTokens {
		named, err := ParseRoom(a.App, a.Claims.Room)
		if err == nil && named.id == room.id {
			return named, nil
		}
	}
	return room, nil
}

// CheckCreate refuses a new room to a client whose token is for one room.
func (a *Admission) CheckCreate() *Refusal {
	if a.isForOneRoom() {
		return &Refusal{Code: wire.CodeBadToken, Reason: reasonWrongRoom}
	}
	return nil
}

// Join builds an admitted client's JoinRequest, with its address and transport, or refuses a token for another room. If the token is for
// one room, the request also gets the routes' rules for finding a room's name in a URL or header. With those, an agent refuses requests
// that name another room.
func (a *Admission) Join(room Room, from netip.Addr, transport string) (JoinRequest, *Refusal) {
	if !a.allowsRoom(room.id) {
		return JoinRequest{}, &Refusal{Code: wire.CodeBadToken, Reason: reasonWrongRoom}
	}
	join := JoinRequest{
		App: a.App, Room: room.id, RoomName: room.name,
		User: a.User, Server: a.Server, Grant: a.Grant, Name: a.Name, Data: a.Data, Addr: from, Transport: transport, Next: 1,
	}
	if a.isForOneRoom() {
		join.RoomRules = a.admitter.routesFor(&a.Claims).RoomRules
	}
	return join, nil
}
