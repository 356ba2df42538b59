package sdk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/limits/loglimit"
	"github.com/trunkline-edge/trunkline/internal/protocol/redial"
	"github.com/trunkline-edge/trunkline/sdk/internal/dial"
	"github.com/trunkline-edge/trunkline/wire"
)

// connection is a client's transport to a node that has accepted it. It also holds the node's addresses, the results of the handshake,
// and the state of token renewals and of moves to a nearer node.
type connection struct {
	// These fields are the transport and its reader, the node's addresses, and the results of the handshake. They do not change after it.
	t        dial.Transport
	in       *frameReader
	addr     string         // the node's URL, with its IP address as the host if it is a learned one
	origin   string         // the configured address that has led to the node
	remote   netip.AddrPort // the address that has answered
	target   nodeTarget     // how to dial the same node again
	dialTime time.Duration
	seen     uint64 // the last received message when the client sent Connect
	reply    *wire.ConnectedBody
	features wire.Features // of the node

	// renumbered is set if the previous connection switched to another backend's sequence numbers after this one sent Connect.
	// The first Gap frame clears it. The goroutine that reads the connection owns it.
	renumbered bool
	renewing   atomic.Bool                      // a token renewal runs, so that no second one starts
	learned    atomic.Pointer[[]netip.AddrPort] // the node's latest list of nodes; nil before the first
	delaysAcks atomic.Bool                      // heartbeats acknowledge no messages, because a second connection is on trial
	answers    chan movableAnswer               // holds the node's latest answer on whether the session is movable, until askMovable takes it

	// These fields track the heartbeats that ask whether the session is movable, and the shortest round trip. The nearerFinder owns them.
	questions uint64        // sequence number of the last heartbeat that asked whether the session is movable
	leastRTT  time.Duration // the shortest of dialTime and the round trips of the questions
}

// nodeSearch finds a client's next connection, by trying one address after another with a backoff. One goroutine uses it at a time.
type nodeSearch struct {
	join      *joiner
	retry     *redial.Schedule // the next address and the delay before it
	logged    loglimit.Limiter // the warnings about each address since the last success
	preferred string           // an address in a nearer region at which the next run begins, or ""
}

// run tries one address after another, with a backoff and beginning at s.preferred if that is set, and returns the first connection that a
// node accepts. It logs the failures at a limited rate. It fails if ctx ends, or a close code forbids a retry.
func (s *nodeSearch) run(ctx context.Context) (*connection, error) {
	cfg := s.join.cfg
	if s.preferred != "" {
		s.retry.Prefer(s.preferred, cfg.Addrs)
		s.preferred = ""
	}

	for {
		addr, wait := s.retry.Next(redial.MaxDelay)
		if !chans.Sleep(ctx, wait) {
			return nil, ctx.Err()
		}

		conn, err := s.join.connect(ctx, addr)
		if err == nil {
			s.logged.Reset()
			return conn, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}

		mayRetry := s.recordFailure(err)
		if !mayRetry {
			return nil, err
		}
		mayLog := s.logged.Allow("connect", addr)
		if mayLog {
			cfg.Log.Warn("cannot connect to "+addr+", retrying", "err", dial.AddCertHint(err))
		}
	}
}

// recordFailure adjusts the backoff to the close code of a failed connect, and reports whether the client may retry, which it always may
// if err has no close code. If the token was rejected and TokenSource is set, it resets the backoff for one retry with a new token.
func (s *nodeSearch) recordFailure(err error) (mayRetry bool) {
	closed, ok := errors.AsType[*CloseError](err)
	if !ok {
		return true
	}
	policy := closed.Code.Reconnect()
	if tokens := s.join.tokens; closed.Code.NewToken() && tokens.mayReplace() {
		tokens.rejected = true
		policy = wire.ReconnectNow
		s.retry.Reset()
	}
	s.retry.Follow(policy)
	return policy != wire.ReconnectNever
}

// joiner dials a node and joins the room there. One goroutine connects at a time.
type joiner struct {
	// These fields supply what a handshake sends: the room, the IDs of app and client, the token and message numbers. They never change.
	cfg     *ClientConfig
	app     wire.AppID
	id      wire.ClientID // random; the backend uses it to recognize the session on each connection
	tokens  *tokenKeeper
	queue   *sendQueue // announces the first message that a new connection sends
	receive *receiver  // knows the last message that has arrived

	nodes dial.Nodes[dial.Transport] // the learned and the avoided nodes; safe for concurrent use

	user          string // the sender of the queued messages; "" until a token names one
	everConnected bool   // a connection has been served, so that each later one resumes the session
	// reached lists the configured address of the last served connection, and the addresses that have answered a dial since.
	// If the client dials again, each of these nodes has refused or lost it, so dialStaggered does not use them as alternatives.
	reached []string
	// rejecting lists the configured addresses that have rejected the token or the app since the last served connection.
	rejecting []string
}

// connect gets a token, dials addr, or another node if addr is silent, and joins the room there, all within dialTimeout. It asks for a new
// token if the last one was rejected.
func (j *joiner) connect(ctx context.Context, addr string) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	token, err := j.tokens.fetch(ctx, j.tokens.rejected)
	if err != nil {
		return nil, fmt.Errorf("get token from TokenSource: %w", err)
	}
	if err := j.switchUser(tokenUserID(token)); err != nil {
		return nil, err
	}

	d := j.dialStaggered(ctx, addr)
	if d.Err != nil {
		return nil, addPortHint(addr, d.Err)
	}
	return j.joinOver(ctx, d, token)
}

var errUserChanged = errors.New("the token belongs to another user than the open connection")

// switchUser discards the previous user's messages and reports them as lost, so that they are never sent as another user. If that user's
// connection is still open, switchUser closes it instead and returns errUserChanged, and the caller must retry.
func (j *joiner) switchUser(user string) error {
	if user == "" || user == j.user { // the node rejects a token that names nobody
		return nil
	}
	if out := j.queue.attached(); out != nil {
		out.t.Close()
		return errUserChanged
	}

	if last, count := j.queue.outstanding(); j.user != "" {
		if count > 0 {
			j.receive.reportGap(Gap{Lost: count}) // first, so that Flush does not return before the report
		}
		j.queue.startAt(last + 1)
	}
	j.user = user
	return nil
}

// connectTo dials target and no other node, and joins the room there within dialTimeout, with the token that the session already has.
func (j *joiner) connectTo(ctx context.Context, target nodeTarget) (*connection, error) {
	token := j.tokens.current()
	if tokenUserID(token) != j.user { // a renewal returned it, so the node is about to close the connection
		return nil, errUserChanged
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	d := j.nodes.DialOne(ctx, target.origin, target.at)
	if d.Err != nil {
		return nil, addPortHint(target.origin, d.Err)
	}
	return j.joinOver(ctx, d, token)
}

// dialStaggered connects to addr, or to another configured address while addr is silent, and adds the address that answers to j.reached.
// The addresses in j.reached are no alternatives, because a node that accepts connections only to refuse the client would keep winning
// against a slower node.
func (j *joiner) dialStaggered(ctx context.Context, addr string) dial.Result[dial.Transport] {
	others := slices.DeleteFunc(slices.Clone(j.cfg.Addrs), func(a string) bool { return a == addr || slices.Contains(j.reached, a) })
	if !j.cfg.InOrder {
		rand.Shuffle(len(others), func(a, b int) { others[a], others[b] = others[b], others[a] })
	}
	d := j.nodes.DialStaggered(ctx, addr, others)
	if d.Err == nil && !slices.Contains(j.reached, d.Origin) {
		j.reached = append(j.reached, d.Origin)
	}
	return d
}

// joinOver joins the room with a handshake over the dialed transport d, and returns the connection. If that fails or ctx ends, it closes
// the transport, withdraws the send queue's announcement, and lets refusedBy decide whether to avoid the node.
func (j *joiner) joinOver(ctx context.Context, d dial.Result[dial.Transport], token string) (*connection, error) {
	t := d.Conn
	conn := &connection{
		t: t, in: &frameReader{t: t}, addr: nodeURL(d), origin: d.Origin, remote: d.Remote, target: nodeTarget{origin: d.Origin},
		dialTime: d.Took, seen: j.receive.last.Load(), answers: make(chan movableAnswer, 1), leastRTT: d.Took,
	}
	if d.Learned {
		conn.target.at = d.Remote
	}

	stop := context.AfterFunc(ctx, func() { t.Close() })
	err := j.handshake(conn, token)
	inTime := stop()
	if !inTime && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		t.Close()
		j.queue.withdraw()
		return nil, j.refusedBy(d, token, err)
	}

	return conn, nil
}

// nodeURL returns the URL of the node that a dial has reached: the configured URL, with the IP address and port as host for a learned node.
func nodeURL(d dial.Result[dial.Transport]) string {
	u, err := url.Parse(d.Origin)
	if err != nil || !d.Learned {
		return d.Origin
	}
	u.Host = d.Remote.String()
	return u.String()
}

// handshake sends the hello and the Connect frame, which has the room, the token and the numbers at which the messages continue. It waits
// for the node's response, and stores that and the node's features in conn. If the node refuses the client, it returns a CloseError.
func (j *joiner) handshake(conn *connection, token string) error {
	next := j.queue.announce()
	body := wire.ConnectBody{
		App: j.app, Client: j.id, Next: next, Seen: conn.seen, Room: []byte(j.cfg.Room), Token: []byte(token),
		Version: []byte(j.cfg.Version), BackendVersion: []byte(j.cfg.BackendVersion),
	}
	if !j.everConnected {
		body.Region = []byte(j.cfg.Region)
	}
	if err := body.Check(); err != nil {
		return fmt.Errorf("build connect request: %w", err)
	}

	f := wire.Frame{Type: wire.Connect, Payload: body.Append(nil)}
	if j.everConnected {
		f.Flags = wire.Resumed
	}

	ours := wire.OurHello()
	ours.Features |= wire.FeatureWaiting | wire.FeatureLateAcks
	if !j.cfg.FixedAddrs {
		ours.Features |= wire.FeatureNodes
	}
	if err := conn.t.Send(wire.AppendFrame(wire.AppendHello(nil, ours), &f)); err != nil {
		return err
	}

	theirs, err := conn.in.readHello()
	if err != nil {
		return err
	}
	if err := conn.in.readFrame(&f); err != nil {
		return err
	}

	switch f.Type {
	case wire.Close:
		return &CloseError{Code: f.Code, Reason: string(f.Payload)}
	case wire.Connected:
		// Check the node's hello only here, so that a refusal reaches the caller with its own code and reason.
		if err := ours.Check(theirs); err != nil {
			return err
		}
		conn.features = theirs.Features
		conn.reply = new(wire.ConnectedBody)
		return conn.reply.Decode(f.Payload)
	}
	return fmt.Errorf("read handshake reply: got %v frame, want %v", f.Type, wire.Connected)
}

// refusedBy takes the error of a failed handshake, and returns the error to report, with the learned node's address or, if it fits, a
// hint about the port. It makes later dials avoid the node if another might accept the client. If the node may belong to another cluster,
// refusedBy hides the close code, which would stop the client or replace its token, and forgets a learned address.
func (j *joiner) refusedBy(d dial.Result[dial.Transport], token string, err error) error {
	if mayWorkElsewhere(err) {
		j.nodes.Avoid(d.Remote)
	}

	isDoubtful := j.mayBeAnotherCluster(d, token, err)
	if isDoubtful {
		err = errors.New(err.Error())
	}

	if d.Learned {
		if isDoubtful {
			j.nodes.Forget(d.Remote)
		}
		return fmt.Errorf("connect to the learned node %s: %w", d.Remote, err)
	}

	if strings.HasPrefix(d.Origin, "ws") { // the upgrade has succeeded, so the port is correct
		return err
	}
	return addPortHint(d.Origin, err)
}

// mayWorkElsewhere reports whether another node might accept a client whose handshake has failed with err. That is so if err has no close
// code, or one that says to reconnect elsewhere or to try later.
func mayWorkElsewhere(err error) bool {
	closed, ok := errors.AsType[*CloseError](err)
	return !ok || closed.Code.Reconnect() == wire.ReconnectElsewhere || closed.Code == wire.CodeTryLater
}

// mayBeAnotherCluster reports whether a node may have rejected a rejoin only because its address has gone to another cluster. That is ruled
// out once the token has expired, or every configured address has rejected it.
func (j *joiner) mayBeAnotherCluster(d dial.Result[dial.Transport], token string, err error) bool {
	closed, ok := errors.AsType[*CloseError](err)
	if !ok || !j.everConnected {
		return false
	}
	if closed.Code != wire.CodeUnknownApp && closed.Code != wire.CodeBadToken {
		return false
	}

	if !d.Learned && !slices.Contains(j.rejecting, d.Origin) {
		j.rejecting = append(j.rejecting, d.Origin)
	}
	isUnasked := func(addr string) bool { return !slices.Contains(j.rejecting, addr) }
	if slices.ContainsFunc(j.cfg.Addrs, isUnasked) && !isTokenExpired(token) {
		return true
	}

	j.rejecting = nil // for the next token
	return false
}

// addPortHint returns err with a hint about the right port if a wrong port has probably caused it, and otherwise unchanged.
func addPortHint(addr string, err error) error {
	isWrongPort := dial.SuggestsWrongPort(err)
	if closed, ok := errors.AsType[*CloseError](err); ok {
		// Code 1006 means that the WebSocket upgrade was rejected by an HTTP server other than a node.
		isWrongPort = closed.Code == wire.CodeProtocol || closed.Code == 1006
	}
	if !isWrongPort {
		return err
	}
	return fmt.Errorf("%w; %s", err, dial.PortHint(addr))
}
