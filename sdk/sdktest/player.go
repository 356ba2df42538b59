package sdktest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

type status string

const (
	connecting status = "connecting"
	connected  status = "connected"
	dropped    status = "dropped"
	closed     status = "closed"
)

// Player is a user's client in one room, as returned by [App.Join]. It reconnects only when the test says so. Its messages are strings,
// which may hold any bytes.
type Player struct {
	// User is the user's ID.
	User string

	app     *App
	journal *journal
	section *section
	client  *sdk.Client
	stop    context.CancelFunc
	mayDial chan struct{}

	// Only the test's goroutine uses these.
	read           int  // the number of messages that the test has read
	endsUnreliably bool // no reliable message has followed the last unreliable one

	// Guarded by the journal's lock.
	status   status
	conn     net.Conn
	messages []string
	marker   uint32 // the number of the latest marker that has arrived
	end      *sdk.CloseError
}

func newPlayer(a *App, room string, user sdk.UserToken, region string) (p *Player, err error) {
	a.t.Helper()
	p = &Player{User: user.User, app: a, journal: a.journal, mayDial: make(chan struct{}, 1), status: dropped}
	p.client, err = sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"tcp://" + a.node.TCP[0]}, FixedAddrs: true, App: a.id(), Room: room, Token: a.token(user), Version: a.regions.add(region),
		Dial: p.dial, OnConnected: p.onConnected, OnDisconnected: p.onDisconnected, OnMessage: p.onMessage, OnGap: p.onGap,
		Log: slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: p.onLogged})),
	})
	if err != nil {
		return nil, err
	}

	a.markers.users.Store(user.User, true)
	p.section = a.journal.addSection(fmt.Sprintf("%q in room %q", user.User, room))
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	go func() { p.finishIfClosed(p.client.Run(ctx)) }()
	return p, nil
}

// Received returns all messages that the player has received so far, including those that the test has read. It does not wait.
func (p *Player) Received() (messages []string) {
	p.journal.update(func() { messages = slices.Clone(p.messages) })
	return messages
}

// Next waits for the player's next unread message and returns it. It ends the test if the session is closed or the wait times out.
func (p *Player) Next() string {
	p.app.t.Helper()
	return p.NextWhere(func(string) bool { return true })
}

// NextWhere reads and skips the player's messages until one matches, and returns it. It waits for further messages, and ends the test if
// the session is closed or the wait times out.
func (p *Player) NextWhere(match func(message string) bool) string {
	p.app.t.Helper()
	deadline := p.journal.deadline()
	for {
		var unread []string
		p.journal.untilDeadline(deadline, fmt.Sprintf("a message to %q", p.User), func() bool {
			unread = p.messages[p.read:]
			return len(unread) > 0 || p.end != nil
		})
		if len(unread) == 0 {
			p.require("wait for a message")
		}
		p.read++
		if match(unread[0]) {
			return unread[0]
		}
	}
}

// Send sends a message, and waits until the backend has handled and committed it, or has closed the session. It ends the test if the player
// is not connected.
func (p *Player) Send(message string) {
	p.app.t.Helper()
	p.require("send", connected)
	p.Post(message)
	p.flush()
}

// flush waits until the backend has handled all messages of the player, and does nothing unless the player is connected. If the last
// message was unreliable, it first sends a marker, whose acknowledgement covers that message too.
func (p *Player) flush() {
	p.app.t.Helper()
	var is status
	p.journal.update(func() { is = p.status })
	if is != connected {
		return
	}

	if p.endsUnreliably {
		_ = p.client.Send(p.app.markers.encode()) // it fails only when the session has ended
		p.endsUnreliably = false
	}
	p.journal.await(fmt.Sprintf("the backend to handle a message of %q", p.User), func() error {
		_ = p.client.Flush(p.app.t.Context()) // it fails only when the session or the test has ended
		return nil
	})
}

// Post sends a message without waiting. A dropped player keeps it until it reconnects.
func (p *Player) Post(message string) {
	p.app.t.Helper()
	p.post(p.client.Send, message)
	p.endsUnreliably = false
}

// PostUnreliable sends an unreliable message without waiting.
func (p *Player) PostUnreliable(message string) {
	p.app.t.Helper()
	p.post(p.client.SendUnreliable, message)
	p.endsUnreliably = true
}

func (p *Player) post(send func([]byte) error, message string) {
	p.app.t.Helper()
	p.require("post", connected, dropped)
	p.note("sent " + quote(message))
	p.app.check("send", send([]byte(message)))
}

// Drop breaks the connection without a goodbye, and waits for Handlers.Disconnect.
func (p *Player) Drop() {
	p.app.t.Helper()
	p.require("drop", connected)
	p.note("dropped the connection")
	p.journal.update(func() {
		p.status = dropped
		p.conn.Close()
	})
	p.settle("drop")
}

// Reconnect connects a dropped player again, and waits for Handlers.Reconnect, or for Handlers.Join if the session has ended. If the player
// is refused, [Player.Closed] returns the code and the reason.
func (p *Player) Reconnect() {
	p.app.t.Helper()
	_ = p.connect()
}

// Leave leaves the room, and waits for Handlers.Leave.
func (p *Player) Leave() {
	p.app.t.Helper()
	p.require("leave", connected)
	p.finish(&sdk.CloseError{Code: wire.CodeNormal, Reason: "Left"})
	p.settle("leave")
}

// Closed waits until the session is closed and Handlers.Leave has run, and returns the code and the reason.
func (p *Player) Closed() *sdk.CloseError {
	p.app.t.Helper()
	p.journal.until(fmt.Sprintf("the session of %q to be closed", p.User), func() bool { return p.end != nil })
	p.settle("leave")
	return p.end
}

func (p *Player) connect() (refusal error) {
	p.app.t.Helper()
	p.require("reconnect", dropped)
	p.note("connects")
	p.journal.update(func() { p.status = connecting })
	chans.Wake(p.mayDial)
	p.settle("join")
	p.journal.update(func() {
		if p.end != nil {
			refusal = p.end
		}
	})
	return refusal
}

func (p *Player) settle(action string) {
	p.app.t.Helper()
	p.journal.until(fmt.Sprintf("%q to %s", p.User, action), func() bool { return p.app.isSettled(p.User) })
}

// require ends the test unless the player's status is one of wanted. It always does so for a closed player.
func (p *Player) require(action string, wanted ...status) {
	p.app.t.Helper()
	var is status
	p.journal.update(func() { is = p.status })
	if is == closed {
		p.app.t.Fatalf("sdktest: %s: the session of %q was %v", action, p.User, p.end)
	}
	if !slices.Contains(wanted, is) {
		p.app.t.Fatalf("sdktest: %s: %q is %s, but must be %s", action, p.User, is, wanted[0])
	}
}

func (p *Player) note(line string) { p.journal.note(p.section, line) }

// dial is the client's dialer. It waits until the test lets the player connect, then dials, and keeps the connection for Drop to close.
func (p *Player) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if !chans.Wait(ctx, p.mayDial) {
		return nil, ctx.Err()
	}
	conn, err := fakenet.Dialer(0).DialContext(ctx, network, addr)
	p.journal.update(func() { p.conn = conn })
	return conn, err
}

func (p *Player) onConnected(sdk.Connected) {
	p.journal.update(func() {
		if p.status == connecting {
			p.status = connected
		}
	})
}

func (p *Player) onDisconnected(err error) {
	p.finishIfClosed(err)
	var isUnexpected bool
	p.journal.update(func() { isUnexpected = p.status == connected })
	if isUnexpected {
		p.finish(&sdk.CloseError{Code: wire.CodeAbnormal, Reason: "The connection to the node broke"})
	}
}

func (p *Player) onMessage(data []byte) {
	number, isMarker := p.app.markers.decode(data)
	if isMarker {
		p.journal.update(func() { p.marker = number })
		return
	}
	p.note("received " + quote(string(data)))
	p.journal.update(func() { p.messages = append(p.messages, string(data)) })
}

func (p *Player) onGap(gap sdk.Gap) {
	if gap.Lost > 0 {
		p.note("was told that a message is lost")
	} else {
		p.note("may have missed messages")
	}
}

// onLogged closes the player if the client logs a CloseError. That is a refusal after which the client would retry, and which it reports
// nowhere else.
func (p *Player) onLogged(_ []string, attr slog.Attr) slog.Attr {
	if err, ok := attr.Value.Any().(error); ok {
		p.finishIfClosed(err)
	}
	return attr
}

func (p *Player) finishIfClosed(err error) {
	if end, ok := errors.AsType[*sdk.CloseError](err); ok {
		p.finish(end)
	}
}

func (p *Player) finish(end *sdk.CloseError) {
	p.journal.update(func() {
		if p.end == nil {
			p.status = closed
			p.end = end
			p.journal.noteLocked(p.section, end.Error())
		}
	})
	p.stop()
}
