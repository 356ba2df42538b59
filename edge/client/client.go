package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/trunkline-edge/trunkline/internal/admission"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/internal/hostroute"
	"github.com/trunkline-edge/trunkline/internal/loop"
	"github.com/trunkline-edge/trunkline/internal/netsim"
	"github.com/trunkline-edge/trunkline/internal/nodelist"
	"github.com/trunkline-edge/trunkline/internal/pipe"
	"github.com/trunkline-edge/trunkline/wire"
)

// Session is a client's membership of a room. Down, Flush, TakeUnflushed, Received, AckNow and Leave are called only from
// the goroutine that reads the connection. Only Down and Leave may block.
type Session interface {
	// Down forwards one message to the backend. It may block to apply backpressure, and must not retain payload. An error
	// closes the connection.
	Down(payload []byte) error
	// Flush writes the messages passed to Down.
	Flush()
	// TakeUnflushed is like Flush, but the caller must flush the result unless it is nil. The server calls it once it has handled all
	// buffered input.
	TakeUnflushed() Flusher
	// QueueDatagram queues an unreliable message on a best-effort basis, and the caller must flush the result unless it is nil. It must not
	// block or retain payload. Any goroutine may call it, even during Down or after Leave.
	QueueDatagram(payload []byte) Flusher
	// Received is called when a native client confirms that it has received the messages up to seq. Like Down, it needs a flush.
	Received(seq uint64)
	// RoundTripChanged is called with the first measured round trip of the client, and then with each notable change or
	// with wire.RoundTripSilent. The calls come one at a time, from any goroutine, and may follow Leave.
	RoundTripChanged(micros uint32)
	// AckNow is called when a native client waits for the acknowledgement of message seq.
	AckNow(seq uint64)
	// Sweep is called once per ping interval unless the node is busy, from another goroutine. It must not block.
	Sweep()
	// Leave removes the client from its room. The server calls Leave exactly once, when the connection has ended. mayResume
	// reports whether the client is expected to reconnect.
	Leave(mayResume bool)
}

// Flusher is a connection with queued messages.
type Flusher = interface{ Flush() }

// Out is the sending side of a client's connection. It queues frames until Flush is called. Its methods never block and are
// safe for concurrent use. They do nothing after the connection has closed.
type Out interface {
	// Registered queues the confirmation that the client has joined. It is called once, before anything is delivered.
	Registered()
	// Deliver queues a copy of a message. An unreliable message must not exceed wire.MaxFragment bytes, and is dropped under
	// congestion.
	Deliver(payload []byte, unreliable bool)
	// DeliverShared is like Deliver but keeps a reference to m instead of a copy.
	DeliverShared(m *pipe.Shared, unreliable bool)
	// Acked notifies a native client that the backend has handled the client's messages up to seq. Unless it returns true, it
	// needs no Flush, and the frame leaves with the next message or after a short time.
	Acked(seq uint64) (mustFlush bool)
	// Lost notifies a native client that its messages in the range [from, to) were lost. It also acknowledges all earlier
	// messages.
	Lost(from, to uint64)
	// Gap notifies a native client that the messages to it in the range [from, next) are lost. If the range is empty, earlier
	// messages may be lost. The next message gets the number next.
	Gap(from, next uint64)
	// RequestAck asks a native client to confirm the messages queued so far. The reply arrives as Session.Received.
	RequestAck()
	// Repeat asks a native client to resend its messages, starting at next.
	Repeat(next uint64)
	// RepeatPending reports whether the client has yet to act on a Repeat call. If so, Session.Down may drop its current
	// message, because the client will resend that message.
	RepeatPending() bool
	// Waiting makes the server answer the client's pings and heartbeats until Router.Join or Session.Down returns, and frees the client's
	// loop or slot. Call it only from those methods, before they block and every second while Down blocks.
	Waiting()
	// Heartbeat sends a heartbeat to a native client. Call it every second while Session.Down blocks, so that the client
	// does not time out. It returns the connection's first error.
	Heartbeat() error
	// Flush writes the queued frames. If the socket's send buffer is full, writing continues in the background.
	Flush()
	// Close sends the queued messages and then closes the connection with code and reason. An empty reason defaults to
	// code.Reason().
	Close(code wire.Code, reason string)
	// Kick is like Close, but records the backend as the cause of the disconnect.
	Kick(code wire.Code, reason string)
	// Charge counts n more bytes against the memory budget, on behalf of the client. A negative n releases bytes.
	Charge(n int)
	// Info describes the client, with its current round-trip time.
	Info() SessionInfo
	// Queued returns the number of unsent bytes.
	Queued() int
}

// Attempt is the channel of an HTTP request to its room's backend. One goroutine at a time may call Send and Flush.
type Attempt interface {
	// Send queues the next message of the body, and may block. It returns false if ctx or the attempt has ended first.
	Send(ctx context.Context, message []byte) bool
	// Flush writes the messages passed to Send.
	Flush()
	// Received confirms that the client has the response's messages up to seq, counting from 1.
	Received(seq uint64)
	// Cancel ends the attempt, unless it has ended. The backend learns code and reason.
	Cancel(code wire.Code, reason string)
}

// Responder takes what the backend sends in an Attempt. Its methods never block, and are safe for concurrent use.
type Responder interface {
	// Deliver queues a copy of the response's next message.
	Deliver(message []byte)
	// Flush passes the queued messages on.
	Flush()
	// Acked is called when the backend has read the messages of a streamed body up to seq.
	Acked(seq uint64)
	// End is called when the attempt has ended. The response is complete only with wire.CodeNormal.
	End(why *Refusal)
}

// JoinRequest describes a client that wants to join a room.
type JoinRequest struct {
	App     wire.AppID
	Room    wire.RoomID
	User    string
	Addr    netip.Addr
	Native  bool          // whether the client uses the native protocol
	Client  wire.ClientID // zero for legacy clients
	Next    uint64        // sequence number of the client's next message; always 1 for legacy clients
	Resumed bool          // whether the native client had an earlier session, on any node
	Seen    uint64        // sequence number of the last message that a resumed client has received
	Resumes bool          // whether the client supports wire.FeatureResume; other clients are sent a gap when they resume
	Out     Out

	BackendVersion string // version that the room's backend must have, or empty for any version
	// VersionInQuery means that BackendVersion comes from a query that the backend gets too. It then counts only if the app uses
	// versions, which may be unknown until the app has a backend.
	VersionInQuery bool

	Home string // the region that the client names as the room's home, or empty

	// The fields below are passed to native backends.

	RoomName  string // empty if the client used the room's ID
	Name      string // the user's display name, from the token
	Data      []byte // application data from the token
	Transport string // "websocket", "tcp" or StreamInfo.Transport
	RTT       time.Duration
	Version   string // version of the client program, if known

	// Request is an encoded wire.RequestHead, or nil. The session keeps the slice.
	Request []byte
	// Fate is set together with Request. The router uses it until Attempt.Cancel or Session.Leave, or until an upgrade is answered.
	Fate *delivery.Request
	// RoomRules is the value of wire.JoinBody.RoomRules. It is read-only.
	RoomRules []byte
}

// CreateRequest is a request to create a room. Only clients of Hathora revisions A and B create rooms over their WebSocket.
type CreateRequest struct {
	App  wire.AppID
	User string
	Data []byte // valid during the call only
	Addr netip.Addr
}

// Refusal holds the close code and reason for a rejected request.
type Refusal struct {
	Code        wire.Code
	Reason      string // defaults to Code.Reason()
	ByBackend   bool   // whether the backend caused the refusal
	RateLimited bool   // whether the client has exceeded a rate, which gives a request the status 429
}

// Router creates rooms and connects clients to the backends of their rooms.
type Router interface {
	// Join adds a client to a room, and may wait for a backend. It may call methods of r.Out before returning. On success
	// the caller must eventually call Session.Leave.
	Join(ctx context.Context, r JoinRequest) (Session, *Refusal)
	// Request is like Join for an HTTP request, which has no Out. On success the caller must eventually call Attempt.Cancel.
	Request(ctx context.Context, r *JoinRequest, to Responder) (Attempt, *Refusal)
	// Create creates a room and returns its ID.
	Create(ctx context.Context, r CreateRequest) (wire.RoomID, *Refusal)
}

// Claims holds the identity and restrictions that a verified token carries.
type Claims struct {
	App     wire.AppID
	User    string
	Name    string    // the user's display name, if any
	Room    string    // if set, the token is valid only for this room
	Data    []byte    // passed to the backend; read-only
	Expires time.Time // zero if the token never expires
	Server  bool      // the app's secret has signed the token for one of the app's servers
}

func (v *Claims) allowsRoom(room wire.RoomID) bool {
	if v.Room == "" {
		return true
	}
	only, err := wire.RoomOf(v.App, v.Room)
	return err == nil && only == room
}

// ErrConnectionLost is returned by Session.Down if a heartbeat to an SDK client fails during a hold.
var ErrConnectionLost = errors.New("the client's connection is lost")

// ErrKeysOutdated is returned by an Authenticator that may be missing a token's signing key. The server then asks the client
// to retry.
var ErrKeysOutdated = errors.New("the node's signing keys may be outdated")

// Authenticator verifies client tokens. Implementations must be safe for concurrent use. If Verify returns an error, the
// server rejects the client.
type Authenticator interface {
	Verify(token []byte) (Claims, error)
}

// AppPolicy reports whether the node serves an app, and returns the app's maximum message size in bytes. It must not block.
type AppPolicy func(app wire.AppID) (allowed bool, maxMessage int)

// Deps holds the dependencies of a Server.
type Deps struct {
	Router  Router
	Auth    Authenticator
	Policy  AppPolicy
	Handler http.Handler // serves all requests except WebSocket upgrades and those for rooms
	TLS     *tls.Config  // nil disables TLS
	Log     *slog.Logger
	// Settings, if set, returns what applies to an app besides its Policy. It must not block.
	Settings func(wire.AppID) AppSettings
	// Route, if set, returns the route of an app's own host, or nil for the shared host. Every request calls it, with the Host
	// header and the encoded path and query.
	Route func(host, path, query string) *hostroute.Route
	// AppRoutes, if set, returns what an app's routes mean for all its clients. It must not block.
	AppRoutes func(wire.AppID) hostroute.App
	// ClusterHost is the value of [gateway.Sites.ClusterHost].
	ClusterHost func(header string) string
	// MayBeOtherSite, if set, reports whether a Host header may name another server that has the node's certificate.
	MayBeOtherSite func(header string) bool
	// UsesVersions, if set, reports whether the query parameter backendVersion counts in a request to a room.
	UsesVersions func(wire.AppID, wire.RoomID) bool
	// Draining, if set, reports whether the clients of requests should take their next one to another node.
	Draining func() bool
	// Memory limits the total buffer memory of all connections. Nil means unlimited.
	Memory *pipe.Budget
	// Loops, if set, runs the readers of TCP and WebSocket clients. Otherwise each has a goroutine. Close it after Run has returned.
	Loops *loop.Group
	// Slots limits the handshakes that compute at a time. Nil means unlimited.
	Slots *admission.Slots
	// Load, if set, tells when to measure less, and when to refuse the clients that do not resume a session.
	Load *admission.Monitor
	// OnRTT, if set, is called once with the round-trip time of each directly connected client. It must not block.
	OnRTT func(client netip.Addr, rtt time.Duration)
	// IsListed reports whether an operator has created the app. If it is nil, all apps count as listed.
	IsListed func(wire.AppID) bool
	// Nodes, if set, has the addresses that SDK clients may learn.
	Nodes *nodelist.Directory
	// Tunnels, if set, lets backends open their tunnels on the HTTP port.
	Tunnels Tunnels
	// LastMile, if set, is a simulated network in front of all clients. It does not affect tunnels.
	LastMile *netsim.LastMile
	// Recorder observes the sessions.
	Recorder Recorder
	// OnRequest, if set, is called for each HTTP request to a room of a known app, when its response begins. statusClass is such as
	// "2xx", or "none" if the client has left. It must not block.
	OnRequest func(app wire.AppID, statusClass string, waited time.Duration)
	// OnWrongPort, if set, is called when a peer uses the protocol of another port, such as a backend's registration.
	OnWrongPort func(local net.Addr)
}

// Config holds the settings of a Server.
type Config struct {
	// PlainHTTP allows HTTP and WebSocket connections without TLS. It is required if Deps.TLS is nil.
	PlainHTTP bool
	// PlainFrom lists the networks that may use the TCP port, or open a tunnel, without TLS.
	PlainFrom []netip.Prefix
	// ProxyFrom lists the networks of load balancers and HTTP proxies that are trusted to report client addresses.
	ProxyFrom []netip.Prefix
	// ProxyHTTP and ProxyTCP enable the PROXY protocol on the HTTP port and the TCP port, respectively. Connections from
	// ProxyFrom must then start with a PROXY header.
	ProxyHTTP, ProxyTCP bool
	// PathPrefix is the escaped path under which a proxy serves the node, such as "/edge". Routes work with and without it.
	PathPrefix string
	// URLTokens allows clients to pass their token in the URL, as Hathora revision E does.
	URLTokens bool
	// MeasureTraffic enables Recorder.Measured, which costs a system call per session and ping interval.
	MeasureTraffic bool
	// MeasureRoundTrips makes the server ping its active clients too, so that their round trips stay current.
	MeasureRoundTrips bool
	// MaxHalfOpen limits the number of unfinished handshakes. At the limit, the server closes a random half-open connection
	// for each new connection.
	MaxHalfOpen int
	// ConnsPerIP is the maximum number of connections from one IPv4 address or IPv6 /64. Zero means unlimited.
	ConnsPerIP int
	// ConnsPerApp is the maximum number of sessions per app on this server. Zero means unlimited.
	ConnsPerApp int
	// UnlistedConns is the maximum number of sessions of all unlisted apps together. Zero means unlimited.
	UnlistedConns int
	// RequestsPerRoom is the maximum number of open HTTP requests per room on this server. Zero means unlimited.
	RequestsPerRoom int
	// RequestTimeout is how long a request or an upgrade waits for the head of its response.
	RequestTimeout time.Duration
	// FinishWithin is how long an upload or a download may continue after Redirect has sent it away.
	FinishWithin time.Duration
	// MessagesPerSecond and BytesPerSecond limit each client's input rate. Zero means unlimited.
	MessagesPerSecond, BytesPerSecond int
	// ExemptLoopback exempts loopback addresses from ConnsPerIP, MessagesPerSecond and BytesPerSecond.
	ExemptLoopback bool
	// Ping is how often the server pings an idle client. It disconnects the client after two unanswered pings.
	Ping time.Duration
	// Stall is how long the server waits for a client that has stopped reading, before disconnecting the client.
	Stall time.Duration
	// MaxDelay is how long messages may stay queued for a client before the server disconnects the client. Large messages
	// extend the limit.
	MaxDelay time.Duration
	// Linger is how long the server waits for the client to close the connection after a close frame.
	Linger time.Duration
	// FirstWait is how long the server waits for the backend's first message to a legacy TCP client. If no message arrives,
	// the server confirms the join with a single zero byte.
	FirstWait time.Duration
}

// Default returns the default configuration.
func Default() Config {
	return Config{
		MeasureRoundTrips: true,

		URLTokens:   true,
		MaxHalfOpen: 10_000,
		ConnsPerIP:  1_000,

		RequestsPerRoom: 4_096,
		RequestTimeout:  time.Minute,
		FinishWithin:    10 * time.Second,

		MessagesPerSecond: 10_000,
		BytesPerSecond:    16 << 20,

		Ping:      15 * time.Second,
		Stall:     10 * time.Second,
		MaxDelay:  30 * time.Second,
		Linger:    2 * time.Second,
		FirstWait: 2 * time.Second,
	}
}

// Validate returns an error if the configuration is invalid.
func (c *Config) Validate() error {
	switch {
	case min(c.Ping, c.Stall, c.MaxDelay, c.Linger, c.FirstWait, c.RequestTimeout) <= 0 || c.MaxHalfOpen <= 0:
		return fmt.Errorf("client: the times and MaxHalfOpen must be positive, got %+v", *c)
	case min(c.ConnsPerIP, c.ConnsPerApp, c.RequestsPerRoom, c.MessagesPerSecond, c.BytesPerSecond) < 0:
		return fmt.Errorf("client: the limits must not be negative, got %+v", *c)
	}
	return nil
}
