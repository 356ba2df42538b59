//go:build e2e

package cluster

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// roomContent lists the numbers that a room has applied, for each user and in order. Each entry is the first and the last of
// consecutive numbers, so a user without a missing or repeated message has one entry.
type roomContent map[string][][2]int

func (c roomContent) apply(user string, n int) {
	if runs := c[user]; len(runs) > 0 && runs[len(runs)-1][1] == n-1 {
		runs[len(runs)-1][1] = n
	} else {
		c[user] = append(runs, [2]int{n, n})
	}
}

// storedBackend is a backend process that keeps a roomContent for each room in a shared directory. It replies to each message
// with the message's number, the room's epoch and its own name. After SIGUSR1, it stops itself in the middle of its next commit.
type storedBackend struct {
	Name, Secret, Dir string
	Addrs             []string
	Identity          [16]byte // the random value by which nodes recognize a backend process; if zero, the SDK chooses it
	Version           string
	ReleaseAfter      time.Duration
	Posts             bool // its rooms pass their requests on to a ledger; the JavaScript SDK of the last release rejects that
	realTime

	sys       harness.System
	lostStore bool      // rig.failStore has taken its store
	loads     *sync.Map // by room, a name for its present load
	created   *sync.Map // by folder, the event of a state that is no commit until the writer has read its own seal again
}

func newIdentity() (id [16]byte) {
	cryptorand.Read(id[:])
	return id
}

func (b *storedBackend) emit(e event) {
	e.Backend, e.Key = b.Name, strconv.Itoa(b.sys.PID())
	b.sys.Emit(e)
}

// stopUntilResumed emits an event, and stops the whole process until SIGCONT.
func (b *storedBackend) stopUntilResumed(op string) {
	resumed := make(chan os.Signal, 1)
	b.sys.Notify(resumed, syscall.SIGCONT)
	b.emit(event{Op: op})
	b.sys.Signal(syscall.SIGSTOP)
	<-resumed
}

func (b *storedBackend) Run() error { return b.RunOn(harness.ThisProcess) }

func (b *storedBackend) RunOn(sys harness.System) error {
	b.sys, b.loads, b.created = sys, new(sync.Map), new(sync.Map)
	dir := recordingDir{store.Dir(b.Dir), b, make(chan os.Signal, 1)}
	sys.Notify(dir.pause, syscall.SIGUSR1)

	restore := useIdentity(b.Identity)
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: b.Addrs, InOrder: true, Plain: true, Secret: sdk.Secret(b.Secret), BackendName: b.Name, Log: sys.Log(),
		Store:   harness.RemoteBucket{Bucket: dir, From: sys, Delay: b.StoreDelay},
		Version: b.Version, ReleaseAfter: b.ReleaseAfter, Grace: b.Grace, SaveEvery: b.SaveEvery,
		OnAttached: func(addr string) { b.emit(event{Op: "attached", Addr: addr}) },
		OnDetached: func(err error) { b.emit(event{Op: "detached", Text: fmt.Sprint(err)}) },
	}, b.handlers())
	restore()
	if err != nil {
		return err
	}
	return backend.Run(harness.UntilSignal(sys, syscall.SIGTERM))
}

// useIdentity replaces the source from which NewBackend reads its identity, for the whole process.
func useIdentity(identity [16]byte) (restore func()) {
	if identity == [16]byte{} {
		return func() {}
	}
	system := cryptorand.Reader
	cryptorand.Reader = bytes.NewReader(identity[:])
	return func() { cryptorand.Reader = system }
}

func (b *storedBackend) startRoom(r *sdk.Room, content roomContent) {
	r.Data = content
	b.loads.Store(r.ID(), fmt.Sprintf("%s/%x", b.Name, rand.Uint64()))
	b.startTicks(r)
}

func (b *storedBackend) handlers() sdk.Handlers {
	return sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error {
			b.startRoom(r, roomContent{})
			return nil
		},
		Load: func(r *sdk.Room) error {
			b.emit(event{Op: "loaded", Room: r.ID().String(), Epoch: uint64(r.Epoch()), Text: b.Version})
			b.crashIn("load", r)
			content := roomContent{}
			b.startRoom(r, content)
			if r.Saved() == nil {
				return nil
			}
			return json.Unmarshal(r.Saved(), &content)
		},
		Join:    func(r *sdk.Room, _ *sdk.Session) error { b.crashIn("join", r); return nil },
		Request: b.request,
		Alarm:   b.alarm,
		Post:    b.post,
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			b.crashIn("message", r)
			if string(data) == blockingMessage {
				b.stopUntilResumed("blocked")
				return
			}
			number, padding, _ := strings.Cut(string(data), " ")
			n, _ := strconv.Atoi(number)
			r.Data.(roomContent).apply(from.User(), n)
			load, _ := b.loads.Load(r.ID())
			b.sys.Emit(event{Op: "handled", User: from.User(), N: n, Backend: load.(string)})
			from.Send(fmt.Appendf(nil, "%d %d %s %s", n, uint64(r.Epoch()), b.Name, padding))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
		Gone: func(r *sdk.Room) { b.emit(event{Op: "gone", Room: r.ID().String()}) },
	}
}

// recordingDir emits an event for each commit. A room has one commit in flight, and nothing else reads its folder meanwhile.
// docs/internals/design/store.md has the format of the records.
type recordingDir struct {
	store.Dir
	backend *storedBackend
	pause   chan os.Signal
}

func (d recordingDir) Read(ctx context.Context, folder, name string) ([]byte, error) {
	data, err := d.Dir.Read(ctx, folder, name)
	if created, ok := d.backend.created.LoadAndDelete(folder); ok {
		e := created.(event)
		if err != nil {
			e.Op = "fenced"
		}
		d.backend.emit(e)
	}
	return data, err
}

func (d recordingDir) Create(ctx context.Context, folder, name string, data []byte) error {
	const kindState = 2
	if len(data) <= 4 || data[4] != kindState {
		return d.Dir.Create(ctx, folder, name, data)
	}
	select {
	case <-d.pause:
		d.backend.stopUntilResumed("paused")
	default:
	}
	e := event{Op: "commit", Room: strings.TrimPrefix(folder, "room-"), Epoch: binary.BigEndian.Uint64(data[5:]), Began: time.Now().UnixNano()}
	e.N, _ = strconv.Atoi(name)
	err := d.Dir.Create(ctx, folder, name, data)
	if errors.Is(err, fs.ErrExist) {
		e.Op = "fenced"
		d.backend.emit(e)
	} else if err == nil {
		d.backend.created.Store(folder, e)
	}
	return err
}

// steadyClients is a process with SDK clients that send numbered messages. After SIGUSR1, each client waits until all its
// messages are acknowledged, and leaves.
type steadyClients struct {
	App, Secret string
	Clients     int
	Rooms       []string
	Hosts       []string // IP addresses of the nodes
	Pace        time.Duration
	Seed        uint64 // decides which messages are large
	OneAddress  bool   // each client knows only its first node
	CertFile    string // if set, the clients also use TLS and QUIC, and trust this certificate
}

func (g *steadyClients) Run() error { return g.RunOn(harness.ThisProcess) }

func (g *steadyClients) RunOn(sys harness.System) error {
	sending := harness.UntilSignal(sys, syscall.SIGUSR1)
	urls, roots := []string{"ws://%s:8080", "tcp://%s:7148"}, x509.NewCertPool()
	if cert, _ := os.ReadFile(g.CertFile); roots.AppendCertsFromPEM(cert) {
		urls = append(urls, "wss://%s:8080", "tls://%s:7148", "quic://%s:8080")
	}
	var all sync.WaitGroup
	for i := range g.Clients {
		p := player{sys: sys, User: fmt.Sprint("client-", i+1), Room: g.Rooms[i%len(g.Rooms)]}
		// The clients of a room start at different nodes. With equal lists, repeated failovers would gather all at one node.
		random := rand.New(rand.NewPCG(uint64(i), 0))
		for _, k := range slices.Concat([]int{0}, random.Perm(len(g.Hosts)), random.Perm(len(g.Hosts))) {
			host := g.Hosts[(i%len(g.Rooms)+i/len(g.Rooms)+k)%len(g.Hosts)]
			p.Addrs = append(p.Addrs, fmt.Sprintf(urls[i%len(urls)], host))
		}
		if p.Addrs = slices.Compact(p.Addrs); g.OneAddress {
			p.Addrs = p.Addrs[:1]
		}
		all.Go(func() {
			time.Sleep(g.Pace * time.Duration(i) / time.Duration(g.Clients)) // spreads the clients' messages over the pace
			if err := g.runClient(sending, p, roots, rand.New(rand.NewPCG(g.Seed, uint64(i)))); err != nil {
				p.emit(event{Op: "failed", Text: err.Error()})
			}
		})
	}
	all.Wait()
	return nil
}

func (g *steadyClients) runClient(sending context.Context, p player, roots *x509.CertPool, random *rand.Rand) error {
	token, err := sdk.IssueToken(sdk.Secret(g.Secret), sdk.UserToken{User: p.User, Lifetime: 23 * time.Hour})
	if err != nil {
		return err
	}
	client, err := sdk.NewClient(sdk.ClientConfig{
		Addrs: p.Addrs, InOrder: true, App: g.App, Room: p.Room, Token: token, RootCAs: roots, Dial: p.sys.Dial, Log: p.sys.Log(),
		OnConnected:    func(c sdk.Connected) { p.emit(event{Op: "connected", Addr: c.Addr}) },
		OnDisconnected: func(err error) { p.emit(event{Op: "disconnected", Text: fmt.Sprint(err)}) },
		OnGap:          func(gap sdk.Gap) { p.emit(event{Op: "gap", Lost: gap.Lost}) },
		OnMessage: func(data []byte) {
			e := event{Op: "answer"}
			if _, err := fmt.Sscan(string(data), &e.N, &e.Epoch, &e.Backend); err != nil {
				e = event{Op: "failed", Text: fmt.Sprintf("unexpected message %.80q", data)}
			}
			p.emit(e)
		},
	})
	if err != nil {
		return err
	}
	running, leave := context.WithCancel(p.sys.Context())
	ended := make(chan error)
	go func() { ended <- client.Run(running) }()
	sent := 0
	for tick := time.Tick(g.Pace); err == nil && sending.Err() == nil; <-tick {
		sent++
		padding := 50
		if random.IntN(20) == 0 {
			padding = 4000 // several packets
		}
		p.emit(event{Op: "sent", N: sent})
		err = client.Send(fmt.Appendf(nil, "%d %*s", sent, padding, ""))
	}
	if err = errors.Join(err, client.Flush(running)); err == nil {
		p.emit(event{Op: "acknowledged", N: sent})
	}
	leave()
	return errors.Join(err, <-ended)
}
