package sdk

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/internal/tunnel"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// BackendConfig configures a backend.
type BackendConfig struct {
	// Addrs lists the tunnel addresses of one or more nodes, as "host:port". The backend tries them in turn.
	//
	// A URL such as "wss://edge.example.com" opens the tunnel as a WebSocket on the client port instead, through the proxy in
	// HTTPS_PROXY unless NO_PROXY excludes the host. For "host:port" with TLS, that proxy is tried if the direct dial fails.
	Addrs []string
	// InOrder makes the backend try Addrs in the given order. By default, each backend has its own random order.
	InOrder bool
	// FixedAddrs makes the backend dial only Addrs. By default, it learns the IP addresses of the other nodes from its node, and
	// tries them when an address in Addrs fails. TLS then still verifies the name in Addrs. A backend that reaches its node
	// through a proxy or a load balancer learns no addresses.
	FixedAddrs bool
	// StayAtNode keeps the backend at its node until the tunnel ends. By default, a backend at a far node moves to the nearest one
	// of Addrs and the learned addresses, once that has been ready for a while and no request or stream is open.
	StayAtNode bool
	// Secret is the app secret that authenticates the backend to the node.
	Secret Secret
	// ExactSecret makes white space and a byte order mark part of Secret. By default they are ignored, as on the command line.
	ExactSecret bool
	// BackendName identifies this backend within its app. It is limited to 256 bytes. A replacement process should use the
	// same name as its predecessor. The default is a random name.
	BackendName string
	// Region is the name of the backend's region, at most 64 bytes. The default is the region of the nearest node that the backend
	// has used.
	Region string
	// Version is the optional version of the backend program, at most 64 bytes. Clients can require the version
	// with ClientConfig.BackendVersion.
	Version string
	// Capacity is a soft limit on both the number of sessions and the number of rooms. Once either number reaches Capacity,
	// the cluster prefers other backends for new rooms. If Load is set, its result replaces the session count as the measure
	// of utilization. Zero means 1,000 rooms and any number of sessions.
	Capacity int
	// Login lists the login methods that the app allows. A new app allows none, except under `trunkline dev`. An empty Login turns
	// guests off in any app.
	Login *Login
	// TLS is the optional TLS configuration. Its ServerName defaults to the host of the address.
	TLS *tls.Config
	// RootCAs replaces the system's root certificates. It is ignored if TLS is set.
	RootCAs *x509.CertPool
	// Plain disables TLS for addresses of the form "host:port". The scheme of a URL decides for itself.
	Plain bool
	// Load returns the backend's utilization, from 0 to 1, which the backend reports to its node. It is called every 5 seconds. The
	// default is the number of sessions divided by Capacity.
	Load func() float64
	// OnAttached, if set, is called when a node has accepted the tunnel. It must not block.
	OnAttached func(addr string)
	// OnDetached, if set, is called when the tunnel has closed. It must not block.
	OnDetached func(err error)
	// RejoinWait is how long the backend keeps a session after an SDK client has lost its connection, and after the backend
	// has reconnected. Leave is called for each session that has not resumed by then. The default is 10 seconds.
	RejoinWait time.Duration
	// Grace is how long the cluster leaves the backend its rooms after its tunnel breaks, if that is less than the node's --grace. A
	// short grace period speeds up the failover if the node cannot see the process exit. While the round trip to the node exceeds half of
	// Grace, the backend asks for a longer period, and logs that. The minimum is 200 milliseconds, and the default is the node's --grace.
	Grace time.Duration
	// FinishWithin is how long HTTP requests may take to finish when the backend stops, or when their room moves or is released.
	// Event streams are not waited for. The default is 20 seconds, and the maximum is one hour.
	FinishWithin time.Duration
	// Keep is the size of each session's send buffer in bytes. The buffer keeps unacknowledged messages for resending. A client
	// that misses more is notified of a gap. The default is 1 MiB, and the maximum is 32 MiB. A buffer can use up to 2.5 times
	// as much memory.
	Keep int
	// MaxMessage is the size limit for sent and received messages, in bytes. The default and maximum is 15 MiB.
	MaxMessage int
	// Proxy declares that Handlers.Request passes requests on to another server, as the agent does. That handler then also gets CORS
	// preflights, and bodies up to the node's --max-body, which only a handler of [Detach] may read. Store must then be nil.
	Proxy bool
	// Store, if set, keeps the content of the app's rooms, and requires Handlers.Save. The backend then acknowledges a message
	// only after it has committed the message's effect. All backends of the app must use the same store. Run checks
	// the store before it attaches the backend, and then every second. While the store fails, the backend reports [Degraded], then [Failed].
	Store store.Bucket
	// NoStore declares that Handlers.Save writes to storage of the program's own. A backend with that handler needs Store or NoStore.
	NoStore bool
	// SaveEvery is the least time between two commits of a room. A crash loses the changes since the last one, and acknowledgements
	// wait for the next. Requests, alarms, moves and stops commit at once, and so does a client that flushes, closes or has
	// 16 KiB of unacknowledged messages. By default, a reliable message commits at once, and any other change within a second.
	// It requires Store.
	SaveEvery time.Duration
	// PauseAfter is how long a room goes on while its commit hangs or fails. After that, the room pauses. The default is 5 seconds,
	// or a minute in a room that calls [Room.Every], so that a game loop outlasts a database failover. It requires Store.
	PauseAfter time.Duration
	// ReleaseAfter releases a room that has had no session and no request for this long, unless its alarm is near. It requires
	// Store. By default, only a room that no session has joined is released, after a minute without a request or a commit.
	// The ticks of [Room.Every] do not prevent a release.
	ReleaseAfter time.Duration
	// ManualUpgrade is for proxies such as the agent. The first message to each new session that has a [Session.Request] must then
	// be a wire.ResponseHead. By default, the backend accepts the upgrade before Join, with the first offered subprotocol.
	ManualUpgrade bool
	// Log receives connection events and handler panics. The default is slog.Default().
	Log *slog.Logger
}

// complete validates the numeric options and those that depend on each other, and writes the defaults of unset options into cfg.
func (cfg *BackendConfig) complete(ks kinds) error {
	if cfg.Capacity < 0 {
		return fmt.Errorf("sdk: BackendConfig.Capacity must not be negative, got %d", cfg.Capacity)
	}
	if cfg.MaxMessage < 0 || cfg.MaxMessage > maxMessage {
		return fmt.Errorf("sdk: BackendConfig.MaxMessage must be between 0 and 15 MiB, got %d bytes", cfg.MaxMessage)
	}
	if cfg.Keep < 0 || cfg.Keep > maxKeep {
		return fmt.Errorf("sdk: BackendConfig.Keep must be between 0 and 32 MiB, got %d bytes", cfg.Keep)
	}

	if cfg.Proxy && cfg.Store != nil {
		return errors.New("sdk: BackendConfig.Proxy and BackendConfig.Store are both set; a proxy has no rooms to store, so remove one")
	}
	if err := cfg.checkStoreOptions(ks); err != nil {
		return err
	}
	if err := checkGrace(cfg.Grace); err != nil {
		return err
	}

	if cfg.ManualUpgrade && cfg.MaxMessage == 0 {
		cfg.MaxMessage = maxMessage + 1 // a proxy's binary messages end with wire.BinaryMarker
	}
	cfg.FinishWithin = cmp.Or(cfg.FinishWithin, tunnel.DefaultFinishTime)
	if cfg.FinishWithin < time.Millisecond || cfg.FinishWithin > tunnel.MaxFinishTime {
		return fmt.Errorf("sdk: BackendConfig.FinishWithin must be between 1 ms and 1 hour, got %v", cfg.FinishWithin)
	}

	cfg.MaxMessage = cmp.Or(cfg.MaxMessage, maxMessage)
	cfg.Keep = cmp.Or(cfg.Keep, defaultKeep)
	if cfg.RejoinWait <= 0 {
		cfg.RejoinWait = defaultRejoinWait
	}
	cfg.Log = cmp.Or(cfg.Log, slog.Default())
	return nil
}

func (cfg *BackendConfig) checkStoreOptions(ks kinds) error {
	if err := ks.checkSave(); err != nil && cfg.Store != nil {
		return err
	}
	for name, d := range map[string]time.Duration{"ReleaseAfter": cfg.ReleaseAfter, "SaveEvery": cfg.SaveEvery, "PauseAfter": cfg.PauseAfter} {
		if d < 0 || d > 0 && cfg.Store == nil {
			return fmt.Errorf("sdk: BackendConfig.%s needs a Store and must not be negative, got %v", name, d)
		}
	}

	if cfg.Store != nil && cfg.NoStore {
		return errors.New("sdk: BackendConfig.Store and BackendConfig.NoStore are both set; remove one")
	}
	if cfg.Store == nil && !cfg.NoStore && ks.anySaves() {
		return errors.New("sdk: BackendConfig.Store is nil, so the result of Handlers.Save would be lost; " +
			"set Store, or NoStore if Save writes to storage of your own")
	}
	return nil
}

// Secret is an app's secret. It prints as *** to keep it out of logs.
type Secret = wire.Secret

// Login lists the ways in which an app's users may log in: anonymously, with a nickname, with Google, or with OpenID Connect.
type Login struct {
	// Anonymous enables anonymous logins.
	Anonymous *AnonymousLogin `json:"anonymous,omitempty"`
	// Nickname enables logins with a nickname.
	Nickname *NicknameLogin `json:"nickname,omitempty"`
	// Google enables logins with a Google ID token.
	Google *GoogleLogin `json:"google,omitempty"`
	// OIDC enables logins with ID tokens of OpenID Connect issuers. Each key is the name of a login method, as in /login/NAME.
	OIDC map[string]OIDCLogin `json:"oidc,omitempty"`
}

// encode returns the login configuration of a registration. An empty one would leave the app's default in place.
func (l *Login) encode() []byte {
	if l == nil {
		return nil
	}
	encoded, _ := json.Marshal(l) // cannot fail for strings
	if string(encoded) == "{}" {
		return []byte(`{"anonymous":false}`)
	}
	return encoded
}

// AnonymousLogin configures anonymous logins. Its only setting is the separator between the words of a generated user name.
type AnonymousLogin struct {
	// Separator joins the words of a generated user name.
	Separator string `json:"separator"`
}

// NicknameLogin enables logins with a nickname. It has no settings.
type NicknameLogin struct{}

// GoogleLogin configures logins with a Google ID token. It holds the OAuth client ID that the tokens must have as their audience.
type GoogleLogin struct {
	// ClientID is the OAuth client ID that tokens must have as their audience.
	ClientID string `json:"clientId"`
}

// OIDCLogin configures logins through an OpenID Connect issuer: its URL, the accepted client IDs and, optionally, the URL of its keys.
type OIDCLogin struct {
	// Issuer is the issuer's URL, which must equal the iss claim of its tokens.
	Issuer string `json:"issuer"`
	// ClientIDs lists the OAuth client IDs that tokens may have as their audience.
	ClientIDs []string `json:"clientId"`
	// JWKS is the URL of the issuer's key set. By default, the node finds the URL through OIDC discovery.
	JWKS string `json:"jwks,omitempty"`
}

// CloseError is a close code with a reason. Handlers.Join can return a CloseError to choose how the session is closed. Codes
// 4100 to 4399 make the client reconnect after a delay. Codes 4600 to 4999 stop the client from reconnecting.
type CloseError struct {
	Code   wire.Code
	Reason string
}

func (e *CloseError) Error() string { return fmt.Sprintf("closed with code %d: %q", e.Code, e.Reason) }

var (
	// ErrDetached means that the tunnel is down, or that the session has not resumed on the new tunnel yet.
	ErrDetached = errors.New("the backend is not connected to a node")
	// ErrGone means that the room, the session or the client has ended.
	ErrGone = errors.New("the room or session has ended")
	// ErrTooBig means that the message exceeds MaxMessage, or 32 KiB for an unreliable message or a post.
	ErrTooBig = errors.New("message exceeds the size limit; split the message into smaller parts")
)
