//go:build e2e

package badrelease

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// outcome is what a player has learned of a move.
type outcome string

const (
	acknowledged outcome = "acknowledged"
	skipped      outcome = "reported as skipped"
	unconfirmed  outcome = "not confirmed"
)

// app is how the players of one round reach their rooms.
type app struct {
	secret   string
	host     fakenet.Host
	log      *slog.Logger
	webToken string // for all HTTP requests
}

func newApp(secret string, host fakenet.Host, logs io.Writer) app {
	a := app{secret: secret, host: host, log: slog.New(slog.NewTextHandler(logs, nil))}
	a.webToken = a.token("web")
	return a
}

func (a app) id() string { return wire.AppIDOf(a.secret).String() }

func (a app) token(user string) string {
	token, err := sdk.IssueToken(sdk.Secret(a.secret), sdk.UserToken{User: user})
	must(err)
	return token
}

func (a app) httpClient() *http.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return a.host.Dial(ctx, addr) }
	return &http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

// fetch sends a request to a room, and returns the room's content.
func (a app) fetch(method, room string, body []byte) (c content, err error) {
	req, err := http.NewRequest(method, "http://"+clientAddr+"/room/"+room+"?token="+a.webToken, bytes.NewReader(body))
	must(err)
	resp, err := a.httpClient().Do(req)
	if err != nil {
		return c, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return c, fmt.Errorf("%s answers %s", room, resp.Status)
	}
	err = json.NewDecoder(resp.Body).Decode(&c)
	return c, err
}

// request plays a move in an HTTP request.
func (a app) request(_ context.Context, room string, m move) outcome {
	if _, err := a.fetch(http.MethodPost, room, encode(m)); err != nil {
		return unconfirmed
	}
	return acknowledged
}

// create plays a move as the data of a new room of that kind.
func (a app) create(ctx context.Context, kind string, m move) outcome {
	api := sdk.API{URL: "http://" + clientAddr, App: a.id(), HTTPClient: a.httpClient()}
	if _, err := api.Create(ctx, a.webToken, append([]byte(kind+":"), encode(m)...)); err != nil {
		return unconfirmed
	}
	return acknowledged
}

// visit plays a move as a guest, who joins for it, loses the connection once, and leaves.
func (a app) visit(ctx context.Context, room string, m move) outcome {
	ctx, leave := context.WithTimeout(ctx, patience)
	guest := &player{app: a, user: "guest of " + m.ID}
	defer guest.running.Wait()
	defer leave()

	result := guest.send(ctx, room, m)
	guest.loseConnection(2 * time.Second)
	time.Sleep(10 * time.Second)
	return result
}

// player stays in one room, and sends one message at a time. If a close code has ended its client, it starts another.
type player struct {
	app
	user string

	client  *sdk.Client
	running sync.WaitGroup
	hasRun  atomic.Bool  // whether the client has ended
	lost    atomic.Int64 // the sum of Gap.Lost
	conn    atomic.Pointer[net.Conn]
	offline atomic.Bool
}

// send plays a move in a message. The player leaves when ctx ends.
func (p *player) send(ctx context.Context, room string, m move) outcome {
	if p.client == nil || p.hasRun.Load() {
		p.join(ctx, room)
	}

	lostBefore := p.lost.Load()
	if err := p.client.Send(encode(m)); err != nil {
		return unconfirmed
	}
	if err := p.client.Flush(ctx); err != nil {
		return unconfirmed
	}

	time.Sleep(time.Millisecond) // OnGap may run just after Flush has returned
	if p.lost.Load() > lostBefore {
		return skipped
	}
	return acknowledged
}

func (p *player) join(ctx context.Context, room string) {
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: []string{"ws://" + clientAddr}, App: p.id(), Room: room, Token: p.token(p.user), Dial: p.dial,
		OnGap: func(g sdk.Gap) { p.lost.Add(int64(g.Lost)) },
		Log:   p.log.With("user", p.user),
	})
	must(err)

	p.client = client
	p.hasRun.Store(false)
	p.running.Go(func() {
		err := client.Run(ctx)
		p.log.Info("the client has ended", "user", p.user, "err", err)
		p.hasRun.Store(true)
	})
}

func (p *player) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if p.offline.Load() {
		return nil, net.ErrClosed
	}
	conn, err := p.host.Dial(ctx, addr)
	if err == nil {
		p.conn.Store(&conn)
	}
	return conn, err
}

func (p *player) loseConnection(d time.Duration) {
	p.offline.Store(true)
	if conn := p.conn.Load(); conn != nil {
		(*conn).Close()
	}
	time.Sleep(d)
	p.offline.Store(false)
}

func encode(v any) []byte {
	text, err := json.Marshal(v)
	must(err)
	return text
}
