//go:build e2e

package cluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/process"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// steadyClients is a process with SDK clients that send numbered messages. After SIGUSR1, each client waits until all its
// messages are acknowledged, and leaves.
type steadyClients struct {
	App, Secret string
	Clients     int
	Rooms       []string
	Hosts       []string // IP addresses of the nodes
	Pace        time.Duration
	OneAddress  bool   // each client knows only its first node
	CertFile    string // if set, the clients also use TLS and QUIC, and trust this certificate
	Turnover    *turnover
}

// turnover makes steadyClients come and go. Each logs in anonymously, joins a random room, and is replaced when its time is over.
type turnover struct {
	Prefix   string        // of the clients' names
	Lifetime time.Duration // on average
	Seed     uint64
}

// everyone stands in a broadcast where an answer may have the name of its client.
const everyone = "*"

func (g *steadyClients) Run() error {
	sending, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	urls, roots := []string{"ws://%s:8080", "tcp://%s:7148"}, x509.NewCertPool()
	cert, _ := os.ReadFile(g.CertFile)
	hasCert := roots.AppendCertsFromPEM(cert)
	if hasCert {
		urls = append(urls, "wss://%s:8080", "tls://%s:7148", "quic://%s:8080")
	}
	var all sync.WaitGroup
	for i := range g.Clients {
		all.Go(func() {
			time.Sleep(g.Pace * time.Duration(i) / time.Duration(g.Clients)) // spreads the clients' messages over the pace
			if g.Turnover != nil {
				g.runInTurn(sending, i, urls)
			} else {
				g.runUser(sending, i, urls[i%len(urls)], roots)
			}
		})
	}
	all.Wait()
	if g.Turnover != nil {
		harness.Emit(event{Op: "all left"})
		process.WaitForParent(context.Background()) // an exit would hide connections that the clients have leaked
	}
	return nil
}

// runUser runs the client with index i, which stays in one room to the end.
func (g *steadyClients) runUser(sending context.Context, i int, url string, roots *x509.CertPool) {
	p := player{User: fmt.Sprint("client-", i+1), Room: g.Rooms[i%len(g.Rooms)]}
	// The clients of a room start at different nodes. With equal lists, repeated failovers would gather all at one node.
	random := rand.New(rand.NewPCG(uint64(i), 0))
	for _, k := range slices.Concat([]int{0}, random.Perm(len(g.Hosts)), random.Perm(len(g.Hosts))) {
		host := g.Hosts[(i%len(g.Rooms)+i/len(g.Rooms)+k)%len(g.Hosts)]
		p.Addrs = append(p.Addrs, fmt.Sprintf(url, host))
	}
	p.Addrs = slices.Compact(p.Addrs)
	if g.OneAddress {
		p.Addrs = p.Addrs[:1]
	}
	var err error
	p.Token, err = sdk.IssueToken(sdk.Secret(g.Secret), sdk.UserToken{User: p.User, Lifetime: 23 * time.Hour})
	if err == nil {
		err = g.runClient(sending, p, roots)
	}
	if err != nil {
		p.emit(event{Op: "failed", Text: err.Error()})
	}
}

// runInTurn runs one client after another at index i. A client may have another transport for each node.
func (g *steadyClients) runInTurn(sending context.Context, i int, urls []string) {
	random := rand.New(rand.NewPCG(g.Turnover.Seed, uint64(i)))
	for turn := 1; sending.Err() == nil; turn++ {
		p := player{User: fmt.Sprintf("%s-%d-%d", g.Turnover.Prefix, i+1, turn), Room: g.Rooms[random.IntN(len(g.Rooms))]}
		for _, k := range random.Perm(len(g.Hosts)) {
			p.Addrs = append(p.Addrs, fmt.Sprintf(urls[random.IntN(len(urls))], g.Hosts[k]))
		}
		lifetime := time.Duration((0.5 + random.Float64()) * float64(g.Turnover.Lifetime))
		var err error
		p.Token, err = g.login()
		if err == nil {
			staying, cancel := context.WithTimeout(sending, lifetime)
			err = g.runClient(staying, p, nil)
			cancel()
		}
		if err != nil {
			p.emit(event{Op: "failed", Text: err.Error()})
		}
		p.emit(event{Op: "left"})
	}
}

var withoutKeepAlive = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// login logs in anonymously. It tries random nodes until harness.Timeout is over.
func (g *steadyClients) login() (token string, err error) {
	harness.Poll(harness.Timeout, func() bool {
		api := sdk.API{URL: "http://" + g.Hosts[rand.IntN(len(g.Hosts))] + ":8080", App: g.App, HTTPClient: withoutKeepAlive}
		token, err = api.LoginAnonymous(context.Background())
		return err == nil
	})
	return token, err
}

// runClient sends messages until sending ends, and leaves when they are acknowledged.
func (g *steadyClients) runClient(sending context.Context, p player, roots *x509.CertPool) error {
	var answered atomic.Int64
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: p.Addrs, InOrder: g.Turnover == nil, App: g.App, Room: p.Room, Token: p.Token, RootCAs: roots,
		OnConnected:    func(c sdk.Connected) { p.emit(event{Op: "connected", Addr: c.Addr}) },
		OnDisconnected: func(err error) { p.emit(event{Op: "disconnected", Text: fmt.Sprint(err)}) },
		OnGap:          func(gap sdk.Gap) { p.emit(event{Op: "gap", Lost: gap.Lost}) },
		OnMessage: func(data []byte) {
			e := parseMessage(data, p.User)
			p.emit(e)
			if e.Op == "answer" {
				answered.Store(int64(e.N))
			}
		},
	})
	if err != nil {
		return err
	}
	running, leave := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- client.Run(running) }()
	sent := 0
	// No store proves afterwards that the last messages of a turnover have arrived, so its clients go on until the last has its answer.
	isDone := func() bool { return sending.Err() != nil && (g.Turnover == nil || answered.Load() == int64(sent)) }
	for tick := time.Tick(g.Pace); err == nil && !isDone(); <-tick {
		sent++
		p.emit(event{Op: "sent", N: sent})
		err = client.Send(g.message(sent, p.User))
	}
	err = errors.Join(err, client.Flush(running))
	if err == nil {
		p.emit(event{Op: "acknowledged", N: sent})
	}
	leave()
	return errors.Join(err, <-ended)
}

// message returns a number with padding. In a turnover it also has the client's name, and one in a hundred has up to 100 KiB.
func (g *steadyClients) message(n int, user string) []byte {
	padding := 50
	if rand.IntN(20) == 0 {
		padding = 4000 // several packets
	}
	if g.Turnover == nil {
		return fmt.Appendf(nil, "%d %*s", n, padding, "")
	}
	if rand.IntN(100) == 0 {
		padding = rand.IntN(100 << 10)
	}
	return fmt.Appendf(nil, "%d %s %*s", n, user, padding, "")
}

// parseMessage returns the event for a backend's message to user. The message has a number, the room's epoch and the backend's
// name, and may then say whom it is for.
func parseMessage(data []byte, user string) event {
	e, recipient := event{Op: "answer"}, user
	fields, _ := fmt.Fscan(bytes.NewReader(data), &e.N, &e.Epoch, &e.Backend, &recipient)
	if fields < 3 || e.N < 1 || recipient != user && recipient != everyone {
		return event{Op: "failed", Text: fmt.Sprintf("unexpected message %.80q", data)}
	}
	if recipient == everyone {
		e.Op = "broadcast"
	}
	return e
}
