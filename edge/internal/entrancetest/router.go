// Package entrancetest has what the tests of edge/client and edge/request share: a fake router and authenticator behind the server,
// and a client for raw HTTP in front of it. A Node owns the server's goroutines until its test ends.
package entrancetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// The apps that Auth knows.
var (
	App      = wire.AppIDOf("s3cr3t")
	OtherApp = wire.AppIDOf("other")
)

// Token is a valid token of the user "alice" in App. No log may contain it.
const Token = "good.alice.0123456789012345canary-token45678901234567890"

// Auth is a fake authenticator. It accepts the tokens "good.USER.…" for App, which end at Expires, and "other.USER.…" for OtherApp. The
// token "bound.USER.…" is valid only for App's room "abc", and "server.….…" is a server token of App.
type Auth struct{ Expires time.Time }

func (a Auth) Verify(token []byte) (entrance.Claims, error) {
	parts := strings.Split(string(token), ".")
	switch {
	case len(parts) == 3 && parts[0] == "good":
		return entrance.Claims{App: App, User: strings.Clone(parts[1]), Expires: a.Expires}, nil // the session must not retain the token
	case len(parts) == 3 && parts[0] == "bound":
		return entrance.Claims{App: App, User: parts[1], Name: "Alice", Room: "abc", Data: []byte("data")}, nil
	case len(parts) == 3 && parts[0] == "server":
		return entrance.Claims{App: App, User: "server", Server: true}, nil
	case len(parts) == 3 && parts[0] == "other":
		return entrance.Claims{App: OtherApp, User: parts[1]}, nil
	}
	return entrance.Claims{}, errors.New("bad token")
}

// Session is a fake entrance.Session. It passes the client's messages to the test on Got, and closes Gone when the client leaves.
type Session struct {
	Join entrance.JoinRequest
	Out  entrance.Out
	rt   *Router
	Got  chan string
	Gone chan struct{}
	once sync.Once

	Canceled     entrance.Refusal // of a request; set before Gone is closed
	Acknowledged atomic.Uint64    // the client's last acknowledgement
	RoundTrips   eventlog.Log[uint32]
}

func (s *Session) Down(payload []byte) error {
	if f := s.rt.OnDown; f != nil {
		return f(s, payload)
	}
	s.Got <- string(payload)
	return nil
}

func (s *Session) TakeUnflushed() entrance.Flusher { return s }

func (s *Session) QueueDatagram(payload []byte) entrance.Flusher {
	s.Got <- "datagram " + string(payload)
	return s
}

func (s *Session) Flush() { s.rt.Flushes.Add(1) }

func (s *Session) Received(seq uint64) { s.Acknowledged.Store(seq) }

func (s *Session) PassClose(payload []byte) bool {
	if s.rt.PassesClose {
		s.Got <- "close " + string(payload)
	}
	return s.rt.PassesClose
}

func (*Session) AckNow(uint64)                    {}
func (*Session) IsMovable() bool                  { return false }
func (*Session) RoomID() wire.RoomID              { return 0 }
func (*Session) AwaitAgent() bool                 { return false }
func (s *Session) RoundTripChanged(micros uint32) { s.RoundTrips.Add(micros) }

func (*Session) Sweep() {}

func (s *Session) Leave(bool) {
	left := true
	s.once.Do(func() {
		close(s.Gone)
		left = false
	})
	if left {
		panic("Leave was called twice")
	}
}

// Router is a fake entrance.Router that accepts all clients and hands their sessions to the test on Sessions, or refuses them with Refusal
// if that is set. Tests must set the hooks before the first client connects.
type Router struct {
	Sessions   chan *Session
	Refusal    *entrance.Refusal
	OnDown     func(*Session, []byte) error
	OnJoin     func(entrance.JoinRequest)
	BeforeJoin func(context.Context, entrance.JoinRequest) *entrance.Refusal
	Created    chan entrance.CreateRequest
	Flushes    atomic.Int32

	PassesClose bool
	IsProxy     bool // the backend takes streamed requests
}

// NewRouter returns a Router without hooks.
func NewRouter() *Router {
	return &Router{Sessions: make(chan *Session, 1000), Created: make(chan entrance.CreateRequest, 10)}
}

func (f *Router) Join(ctx context.Context, r entrance.JoinRequest) (entrance.Session, *entrance.Refusal) {
	if f.BeforeJoin != nil {
		if refusal := f.BeforeJoin(ctx, r); refusal != nil {
			return nil, refusal
		}
	}
	if f.OnJoin != nil {
		f.OnJoin(r)
	}
	if f.Refusal != nil {
		return nil, f.Refusal
	}

	s := &Session{Join: r, Out: r.Out, rt: f, Got: make(chan string, 10_000), Gone: make(chan struct{})}
	if r.Transport == wire.AgentTransport && r.Fate != nil {
		r.Fate.Opened()
		r.Fate.Sent()
	}

	r.Out.Registered()
	r.Out.Flush()
	f.Sessions <- s
	return s, nil
}

func (f *Router) Create(_ context.Context, r entrance.CreateRequest) (wire.RoomID, *entrance.Refusal) {
	r.Data = bytes.Clone(r.Data)
	f.Created <- r
	return 46655, nil // 46655 is "zzz" in base 36
}

// NextMessage waits for the client's next message and returns it. The test fails if none arrives.
func (s *Session) NextMessage(t testing.TB) string {
	t.Helper()
	return testenv.Receive(t, s.Got, "no message arrived")
}

// AwaitLeave waits until the server has left the session or canceled the request's attempt. The test fails if that does not happen.
func (s *Session) AwaitLeave(t *testing.T) {
	t.Helper()
	testenv.Receive(t, s.Gone, "Session.Leave was not called")
}

// Head decodes and returns the head of the HTTP request that opened the session. It panics if the head is invalid.
func (s *Session) Head() (head wire.RequestHead) {
	if err := head.Decode(s.Join.Request); err != nil {
		panic(err)
	}
	return head
}

// Begin sends the head of a response, with the start of its body.
func (s *Session) Begin(status uint16, flags wire.ResponseFlags, headers, body string) {
	head := wire.ResponseHead{Flags: flags, Status: status, Headers: wire.Headers(headers)}
	s.Send(string(head.Append(nil)) + body)
}

// Send sends a message to the client.
func (s *Session) Send(message string) {
	s.Out.Deliver([]byte(message), false)
	s.Out.Flush()
}

// Answer sends a whole response to the client, and then ends the attempt with CodeNormal, as a backend does.
func (s *Session) Answer(status uint16, headers, body string) {
	s.Begin(status, wire.ResponseWhole, headers, body)
	s.Out.Kick(wire.CodeNormal, "")
}

// Request starts a fake attempt, and reports it to the test as a Session whose Out forwards to the given Responder. It refuses a request
// whenever Join does, and refuses a streamed one unless IsProxy is set.
func (f *Router) Request(ctx context.Context, r *entrance.JoinRequest, to entrance.Responder) (entrance.Attempt, *entrance.Refusal) {
	if wire.RequestFlags(r.Request[0])&wire.RequestStreamed != 0 && !f.IsProxy {
		return nil, &entrance.Refusal{Code: wire.CodeNoProxy}
	}

	join := *r
	join.Out = responderOut{to: to}
	s, refusal := f.Join(ctx, join)
	if refusal != nil {
		return nil, refusal
	}
	r.Fate.Opened()
	return attempt{s.(*Session)}, nil
}

// NewAttempt returns a fake attempt for a request. Unlike Request, it does not report the attempt to the test on Router.Sessions.
func (f *Router) NewAttempt(r *entrance.JoinRequest, to entrance.Responder) entrance.Attempt {
	return attempt{&Session{Join: *r, Out: responderOut{to: to}, rt: f, Gone: make(chan struct{})}}
}

// Echo is a value for Router.OnDown that answers each request with its method, target and body.
func Echo(s *Session, body []byte) error {
	s.Answer(200, "", fmt.Sprintf("%s %s %s", s.Head().Method, s.Head().Target, body))
	return nil
}

// BlockInJoin returns a value for Router.BeforeJoin that makes each Join block, as if it waited for a backend, until its context ends. The
// Join is then refused with CodeGoingAway. The hook sends "waits" to events before it blocks, and "ends" afterwards.
func BlockInJoin(events chan<- string) func(context.Context, entrance.JoinRequest) *entrance.Refusal {
	return func(ctx context.Context, r entrance.JoinRequest) *entrance.Refusal {
		r.Out.Waiting()
		events <- "waits"
		<-ctx.Done()
		events <- "ends"
		return &entrance.Refusal{Code: wire.CodeGoingAway}
	}
}

// Routes returns a host lookup with two hosts for App: "own", and "open", on which the app's server does its own login.
func Routes() func(host, path, query string) *hostroute.Route {
	routes := map[string]*hostroute.Route{}
	for _, host := range []string{"own", "open"} {
		routes[host], _ = hostroute.New(App, []string{"path:/docs/{room}"}, "", host == "open")
	}
	return func(host, _, _ string) *hostroute.Route { return routes[host] }
}

type attempt struct{ *Session }

func (a attempt) Send(_ context.Context, message []byte) bool {
	if err := a.Down(message); err != nil {
		return false
	}
	a.Join.Fate.Sent()
	return true
}

func (a attempt) Cancel(code wire.Code, reason string) {
	a.Canceled = entrance.Refusal{Code: code, Reason: reason}
	a.Leave(false)
}

type responderOut struct {
	entrance.Out
	to entrance.Responder
}

func (responderOut) Registered()                      {}
func (responderOut) Waiting()                         {}
func (o responderOut) Deliver(message []byte, _ bool) { o.to.Deliver(message) }
func (o responderOut) Flush()                         { o.to.Flush() }
func (o responderOut) Acked(seq uint64) bool          { o.to.Acked(seq); return true }
func (o responderOut) Close(code wire.Code, reason string) {
	o.to.End(&entrance.Refusal{Code: code, Reason: reason})
}

func (o responderOut) Kick(code wire.Code, reason string) {
	o.to.End(&entrance.Refusal{Code: code, Reason: reason, ByBackend: true})
}
