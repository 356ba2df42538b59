//go:build e2e

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// replyTimeout is how long a soak client waits for a reply before it reports a failure.
const replyTimeout = 90 * time.Second

// soakClients is a child process with many SDK clients that send numbered messages and check the replies. Clients leave at
// random and are replaced until the process receives SIGUSR1.
type soakClients struct {
	Name     string
	App      string
	Clients  int
	Rooms    []string
	Hosts    []string // IP addresses of the nodes
	Pace     time.Duration
	Lifetime time.Duration // a client's average lifetime
	Seed     uint64

	number atomic.Uint32
}

func (r *soakClients) Run() error {
	closing, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR1)
	defer stop()
	var all sync.WaitGroup
	for i := range r.Clients {
		random := rand.New(rand.NewPCG(r.Seed, uint64(i)))
		all.Go(func() {
			time.Sleep(time.Duration(random.Int64N(int64(r.Pace)))) // spreads the clients' messages over the pace
			for closing.Err() == nil {
				c := &soakClient{group: r, random: random, name: fmt.Sprintf("%s-%d", r.Name, r.number.Add(1))}
				if err := c.run(closing); err != nil {
					harness.Emit(event{Op: "broken", User: c.name, Room: c.room, Text: err.Error()})
				}
			}
		})
	}
	all.Wait()
	harness.Emit(event{Op: "left", User: r.Name})
	// Keep the process alive, because its exit would hide connections that the clients have leaked.
	subprocess.WaitForParent(context.Background())
	return nil
}

type soakClient struct {
	group  *soakClients
	random *rand.Rand
	name   string
	room   string

	mu                sync.Mutex
	sent              int            // number of messages sent so far
	answered          int            // highest message number that the backend has answered
	lastAnswerAt      time.Time      // time of the last new answer; initially the client's start time
	gapSinceAnswer    bool           // whether OnGap has been called since the last answer
	gapSinceBroadcast bool           // whether OnGap has been called since the last broadcast
	broadcasts        map[string]int // the last broadcast number, by soakRoom ID
	gaps              int            // number of OnGap calls
	lost              int            // number of messages that the SDK reported as lost
	addr              string         // address of the node that the client last connected to
}

// run logs in, joins a room and sends messages until the client's lifetime ends. It returns an error if the client fails or
// stops receiving answers.
func (c *soakClient) run(closing context.Context) error {
	c.room = c.group.Rooms[c.random.IntN(len(c.group.Rooms))]
	c.broadcasts = map[string]int{}
	token, err := c.login()
	if err != nil {
		return err
	}
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: c.addrs(), App: c.group.App, Room: c.room, Token: token, OnMessage: c.onMessage, OnGap: c.onGap,
		OnConnected: func(on sdk.Connected) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.addr = on.Addr
		},
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- client.Run(ctx) }()

	c.lastAnswerAt = time.Now()
	lifetime := time.Duration((0.5 + c.random.Float64()) * float64(c.group.Lifetime))
	leaving, stop := context.WithTimeout(closing, lifetime)
	defer stop()
	for {
		if err := c.send(client); err != nil {
			return err
		}
		select {
		case <-time.After(time.Duration((0.5 + c.random.Float64()) * float64(c.group.Pace))): // the pace
		case err := <-ended:
			return fmt.Errorf("closed after %d messages: %w", c.sent, err)
		}
		c.mu.Lock()
		done, late := c.answered == c.sent, time.Since(c.lastAnswerAt)
		addr, answered := c.addr, c.answered
		c.mu.Unlock()
		if late > replyTimeout {
			return fmt.Errorf("no answer for %v at %s: sent %d, answered up to %d", late.Round(time.Second), addr, c.sent, answered)
		}
		if done && leaving.Err() != nil {
			break
		}
	}
	cancel()
	<-ended
	harness.Emit(event{Op: "done", User: c.name, Room: c.room, N: c.sent, Gaps: c.gaps, Lost: c.lost})
	return nil
}

func (c *soakClient) addrs() (addrs []string) {
	for _, host := range c.group.Hosts {
		if c.random.IntN(3) == 0 {
			addrs = append(addrs, "tcp://"+host+":7148")
		} else {
			addrs = append(addrs, "ws://"+host+":8080")
		}
	}
	return addrs
}

// login logs in anonymously, retrying at random nodes until harness.Timeout expires.
func (c *soakClient) login() (token string, err error) {
	for began := time.Now(); time.Since(began) < harness.Timeout; {
		host := c.group.Hosts[c.random.IntN(len(c.group.Hosts))]
		api := sdk.API{URL: "http://" + host + ":8080", App: c.group.App, HTTPClient: &http.Client{Timeout: 5 * time.Second, Transport: noKeepAliveTransport}}
		if token, err = api.LoginAnonymous(context.Background()); err == nil {
			return token, nil
		}
		time.Sleep(time.Duration(c.random.Int64N(int64(time.Second)))) // a backoff
	}
	return "", fmt.Errorf("log in: %w", err)
}

var noKeepAliveTransport = &http.Transport{DisableKeepAlives: true}

// send sends the next message. Most messages are 64 bytes long, but 1% have a random size of up to 100 KiB.
func (c *soakClient) send(client *sdk.Client) error {
	c.mu.Lock()
	c.sent++ // count the message before sending it, because the reply may arrive before Send returns
	n := c.sent
	c.mu.Unlock()
	message := fmt.Appendf(nil, "%s %d ", c.name, n)
	size := 64
	if c.random.IntN(100) == 0 {
		size = 1 + c.random.IntN(100<<10)
	}
	if len(message) < size {
		message = append(message, bytes.Repeat([]byte{'.'}, size-len(message))...)
	}
	if err := client.Send(message); err != nil {
		return fmt.Errorf("send message %d: %w", n, err)
	}
	return nil
}

func (c *soakClient) onGap(g sdk.Gap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gapSinceAnswer, c.gapSinceBroadcast = true, true
	c.gaps++
	c.lost += g.Lost
}

// onMessage checks a message of the form "answer ROOM CLIENT NUMBER ..." or "broadcast ROOM NUMBER".
func (c *soakClient) onMessage(data []byte) {
	words := strings.SplitN(string(data[:min(len(data), 200)]), " ", 5)
	c.mu.Lock()
	defer c.mu.Unlock()
	wrong := func(what string) {
		harness.Emit(event{Op: "wrong", User: c.name, Room: c.room, Text: fmt.Sprintf("%s: %.80q, answered %d of %d, at %s", what, data, c.answered, c.sent, c.addr)})
	}
	switch {
	case len(words) >= 4 && words[0] == "answer":
		n, _ := strconv.Atoi(words[3])
		switch {
		case words[2] != c.name || n < 1 || n > c.sent:
			wrong("answer to another client")
		case n > c.answered+1 && !c.gapSinceAnswer:
			wrong("answers are missing and no gap was reported")
		}
		if n > c.answered {
			c.answered = n
			c.lastAnswerAt = time.Now()
		}
		c.gapSinceAnswer = false
	case len(words) == 3 && words[0] == "broadcast":
		n, _ := strconv.Atoi(words[2])
		before, known := c.broadcasts[words[1]]
		switch {
		case known && n <= before:
			wrong("duplicate or reordered broadcast")
		case known && n > before+1 && !c.gapSinceBroadcast:
			wrong(fmt.Sprintf("broadcasts after %d are missing and no gap was reported", before))
		}
		c.broadcasts[words[1]] = n
		c.gapSinceBroadcast = false
	default:
		wrong("unexpected message")
	}
}

// soakBackend is a backend process that replies to every message. After every tenth message from a client, the backend also
// sends a numbered broadcast.
type soakBackend struct {
	Name   string
	Addrs  []string
	Secret string
	Grace  time.Duration
}

// soakRoom is a backend's state for a room. It gets a new ID each time a backend loads the room.
type soakRoom struct {
	id         string
	broadcasts int
}

func (r *soakBackend) Run() error {
	instance := fmt.Sprintf("%s/%d", r.Name, os.Getpid())
	var rooms atomic.Uint32
	b, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: r.Addrs, Secret: sdk.Secret(r.Secret), BackendName: r.Name, Plain: true, Grace: r.Grace, Login: harness.Guests,
		OnAttached: func(addr string) { harness.Emit(event{Op: "attached", Backend: instance, Addr: addr}) },
	}, sdk.Handlers{
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			words := strings.SplitN(string(data[:min(len(data), 100)]), " ", 3)
			if len(words) != 3 {
				harness.Emit(event{Op: "wrong", Backend: instance, Text: fmt.Sprintf("%.80q", data)})
				return
			}
			room, known := r.Data.(*soakRoom)
			if !known {
				room = &soakRoom{id: fmt.Sprintf("%s/%d", instance, rooms.Add(1))}
				r.Data = room
			}
			n, _ := strconv.Atoi(words[1])
			harness.Emit(event{Op: "handled", Backend: room.id, User: words[0], N: n})
			from.Send(fmt.Appendf(nil, "answer %s %s", room.id, data))
			if n%10 == 0 {
				room.broadcasts++
				r.Broadcast(fmt.Appendf(nil, "broadcast %s %d", room.id, room.broadcasts))
			}
		},
		// Release empty rooms, so that the soak keeps creating and removing rooms.
		Leave: func(r *sdk.Room, _ *sdk.Session) {
			if len(r.Sessions()) == 0 {
				r.Release()
			}
		},
	})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go harness.Repeat(ctx, time.Second, func(int) { harness.Emit(event{Op: "holds", Backend: instance, N: b.Rooms(), Sessions: b.Sessions()}) })
	return b.Run(ctx)
}
