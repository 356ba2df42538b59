package sdk

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Handlers are the functions of a backend. The handlers of one room run one at a
// time and in order; those of different rooms run concurrently. A handler may
// block, which delays only its own room. Nil handlers do nothing, except Load.
//
// Messages that a handler sends are written within a millisecond, or at once by
// Room.Flush. If a handler panics, its room is released and can move to another
// backend. The panic is logged with its stack, and the other rooms go on.
type Handlers struct {
	// NewRoom sets up a room that user has created with data, which is valid
	// during the call only. If it returns an error, another backend gets the room.
	NewRoom func(r *Room, user string, data []byte) error
	// Load sets up a room that was not created on this backend: after a crash or
	// a move, or when a client connects to an id that no create call made, such
	// as "lobby". If it returns an error, the room's clients are closed with 4000.
	// If Load is nil, NewRoom is called without user and data.
	Load func(r *Room) error
	// Join is called when a session joins the room. If it returns an error, the
	// session is closed; a *CloseError sets the code and reason. The session is in
	// r.Sessions already and gets broadcasts of Join. When a player's node dies,
	// the player may join again some seconds before Leave is called for the old
	// session.
	Join func(r *Room, session *Session) error
	// Leave is called once for each Join that returned nil, when the session has
	// ended. It is not called when the whole room leaves this backend: Gone is.
	Leave func(r *Room, session *Session)
	// Message handles one message of a session. data is valid during the call only.
	Message func(r *Room, from *Session, data []byte)
	// Gone is called last, when the room has left this backend: it was released,
	// or has moved to another one.
	Gone func(r *Room)
}

// BackendConfig configures a backend.
type BackendConfig struct {
	// Addrs are the tunnel ports of one or more nodes, "host:port". The backend
	// tries them in turn, beginning with a random one.
	Addrs []string
	// InOrder makes the backend begin with the first of Addrs, for example the
	// nearest node.
	InOrder bool
	// Secret is the secret of the app.
	Secret Secret
	// BackendName names this backend within its app, at most 256 bytes; empty =
	// random. A process that replaces an earlier one uses the same name.
	BackendName string
	// Region is where the backend runs, at most 64 bytes; may be empty.
	Region string
	// Version is the version of the backend's program, at most 64 bytes; may be empty.
	Version string
	// Capacity is the highest number of sessions that the backend should get;
	// 0 = not said.
	Capacity int
	// Login says which logins the app offers; nil = not said.
	Login *Login
	// TLS configures TLS; an empty ServerName is set to the host of the address.
	// If TLS is nil, RootCAs replaces the root certificates of the system. Plain
	// turns TLS off.
	TLS     *tls.Config
	RootCAs *x509.CertPool
	Plain   bool
	// Load, if set, returns how full the backend is, from 0 to 1. It is called
	// for every heartbeat. By default it is the number of sessions over Capacity.
	Load func() float64
	// OnAttached and OnDetached, if set, are called when the tunnel to a node is
	// ready and when it has ended. They must not block.
	OnAttached func(addr string)
	OnDetached func(err error)
	// RejoinWait is how long a session may be missing after a break of the tunnel
	// before Leave is called for it; 0 = 10 s.
	RejoinWait time.Duration
	// MaxMessage is the largest message either way, in bytes; 0 = 15 MiB.
	MaxMessage int
	// Log gets a line when the backend attaches, cannot attach, or loses its
	// connection, and when a handler panics; nil = slog.Default.
	Log *slog.Logger
}

// Secret is an app's secret; it prints as ***.
type Secret = wire.Secret

// Login is the login configuration of an app.
type Login struct {
	// Anonymous allows anonymous logins; Separator joins the words of a name.
	Anonymous *AnonymousLogin `json:"anonymous,omitempty"`
	// Nickname allows logins by nickname.
	Nickname *NicknameLogin `json:"nickname,omitempty"`
	// Google allows logins by a Google id token.
	Google *GoogleLogin `json:"google,omitempty"`
}

// AnonymousLogin configures anonymous logins.
type AnonymousLogin struct {
	Separator string `json:"separator"`
}

// NicknameLogin configures logins by nickname.
type NicknameLogin struct{}

// GoogleLogin configures logins by Google: the audience of its tokens.
type GoogleLogin struct {
	ClientID string `json:"clientId"`
}

// CloseError is a close code with a reason. If Handlers.Join returns one, the
// session is closed with it. Choose a code from 4100 to 4399 if the client should
// connect again after a pause, and from 4600 to 4999 if not.
type CloseError struct {
	Code   wire.Code
	Reason string
}

// Error returns code and reason.
func (e *CloseError) Error() string { return fmt.Sprintf("closed with code %d: %q", e.Code, e.Reason) }

var (
	// ErrDetached means that the backend is not connected to a node, so the message was not sent.
	ErrDetached = errors.New("the backend is not connected to a node")
	// ErrGone means that the room, the session or the client has ended.
	ErrGone = errors.New("the room or session has ended")
	// ErrTooBig means that the message is larger than MaxMessage.
	ErrTooBig = errors.New("the message is too big")
)

// loginJSON is the login configuration as the tunnel carries it.
func (l *Login) loginJSON() (json.RawMessage, error) {
	if l == nil {
		return nil, nil
	}
	b, err := json.Marshal(l)
	if err != nil {
		return nil, fmt.Errorf("encode login configuration: %w", err)
	}
	return b, nil
}
