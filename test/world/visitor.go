package world

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// Visitor is a user of an app who has no connection yet. She lists her own region's node first, and uses the Go SDK on a WebSocket.
type Visitor struct {
	// API and Client are the settings of her calls, which a caller may change.
	API    sdk.API
	Client sdk.ClientConfig

	world *World
}

// NewVisitor returns a new user in a region, who has a token.
func (a *App) NewVisitor(r *Region) (*Visitor, error) {
	w := a.world
	token, err := sdk.IssueToken(sdk.Secret(a.secret), sdk.UserToken{User: rand.Text(), Lifetime: time.Hour})
	addrs := []string{r.Node.webSocketURL()}
	for _, other := range w.Regions() {
		if other != r {
			addrs = append(addrs, other.Node.webSocketURL())
		}
	}
	return &Visitor{
		API: sdk.API{URL: r.Node.URL(), App: a.ID, HTTPClient: w.newHTTPClient(r)},
		Client: sdk.ClientConfig{
			Addrs: addrs, InOrder: true, App: a.ID, Token: token, RootCAs: w.roots, Dial: r.players.Dial, Log: slog.New(slog.DiscardHandler),
		},
		world: w,
	}, err
}

// Join lets a new visitor of a region join a room.
func (a *App) Join(ctx context.Context, r *Region, room string) (*Player, error) {
	v, err := a.NewVisitor(r)
	if err != nil {
		return nil, err
	}
	return v.Join(ctx, room)
}

// NewRoomName returns a name that no room has.
func NewRoomName() string { return "room-" + rand.Text() }

func (w *World) newHTTPClient(r *Region) *http.Client {
	return &http.Client{Timeout: timeout, Transport: &http.Transport{
		DialContext: r.players.Dial, TLSClientConfig: &tls.Config{RootCAs: w.roots}, IdleConnTimeout: time.Second,
	}}
}

// Login replaces her token with that of an anonymous login.
func (v *Visitor) Login(ctx context.Context) (err error) {
	v.Client.Token, err = v.API.LoginAnonymous(ctx)
	return err
}

// Join waits for the first message of a room. If room is empty, it creates one first.
func (v *Visitor) Join(ctx context.Context, room string) (_ *Player, err error) {
	if room == "" {
		room, err = v.API.Create(ctx, v.Client.Token, nil)
		if err != nil {
			return nil, err
		}
	}
	p := v.world.newPlayer()
	config := v.Client
	config.Room = room
	config.OnMessage = p.receive
	config.OnGap = func(sdk.Gap) { p.gaps.Add(1) }
	config.OnConnected = func(c sdk.Connected) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.place.Node = v.world.regionAt(c.Addr)
		p.place.Room = c.Room.String()
	}
	client, err := sdk.NewClient(config)
	if err != nil {
		return nil, err
	}
	p.send = client.Send
	p.flush = client.Flush
	v.world.goroutines.Go(func() { p.end(client.Run(p.running)) })
	return p.waitForHello(ctx)
}

// regionAt returns the region of the node that a URL names.
func (w *World) regionAt(url string) string {
	for _, r := range w.Regions() {
		if strings.HasPrefix(url, r.Node.webSocketURL()) {
			return r.Name
		}
	}
	return url
}

// Request downloads size bytes from a room, and returns the region of the backend that has answered.
func (v *Visitor) Request(ctx context.Context, room string, size int, header http.Header) (backend string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/room/%s/?size=%d", v.API.URL, room, size), nil)
	if err != nil {
		return "", err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Authorization", "Bearer "+v.Client.Token)
	return download(v.API.HTTPClient, req, size)
}

func download(client *http.Client, req *http.Request, size int) (backend string, err error) {
	res, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK || len(body) < size {
		return "", errors.Join(fmt.Errorf("GET %s: %s with %d bytes: %.200q", req.URL, res.Status, len(body), body), err)
	}
	return strings.TrimRight(string(body), "\x00"), nil
}

// TimeEntry returns how long a new visitor of a region needs for a login and the first message of a room. If room is empty, she
// also creates the room. She leaves afterwards.
func (a *App) TimeEntry(ctx context.Context, r *Region, room string) (time.Duration, error) {
	v, err := a.NewVisitor(r)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := v.Login(ctx); err != nil {
		return 0, err
	}
	p, err := v.Join(ctx, room)
	if err != nil {
		return 0, err
	}
	defer p.Leave()
	return time.Since(began), nil
}
