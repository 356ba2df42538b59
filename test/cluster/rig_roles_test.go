//go:build e2e

package cluster

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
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
// Without Dir, it has no store, and runs handlersWithoutStore.
type storedBackend struct {
	Name, Secret, Dir string
	Addrs             []string
	Identity          [16]byte // the random value by which nodes recognize a backend process
	Version           string
	ReleaseAfter      time.Duration
	realTime

	lostStore bool      // rig.failStore has taken its store
	created   *sync.Map // by folder, the event of a state that is no commit until the writer has read its own seal again
}

func newIdentity() (id [16]byte) {
	cryptorand.Read(id[:])
	return id
}

func (b *storedBackend) emit(e event) {
	e.Backend, e.Key = b.Name, strconv.Itoa(os.Getpid())
	harness.Emit(e)
}

// stopUntilResumed emits an event, and stops the whole process until SIGCONT.
func (b *storedBackend) stopUntilResumed(op string) {
	resumed := make(chan os.Signal, 1)
	signal.Notify(resumed, syscall.SIGCONT)
	b.emit(event{Op: op})
	syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	<-resumed
}

func (b *storedBackend) Run() error {
	b.created = new(sync.Map)
	dir := recordingDir{store.Dir(b.Dir), b, make(chan os.Signal, 1)}
	signal.Notify(dir.pause, syscall.SIGUSR1)
	cfg := sdk.BackendConfig{
		Addrs: b.Addrs, InOrder: true, Plain: true, Secret: sdk.Secret(b.Secret), BackendName: b.Name, Store: slowBucket{dir, b.StoreDelay},
		Version: b.Version, ReleaseAfter: b.ReleaseAfter, Grace: b.Grace, SaveEvery: b.SaveEvery,
		OnAttached: func(addr string) { b.emit(event{Op: "attached", Addr: addr}) },
		OnDetached: func(err error) { b.emit(event{Op: "detached", Text: fmt.Sprint(err)}) },
	}
	handlers := b.handlers()
	if b.Dir == "" {
		cfg.Store = nil
		handlers = b.handlersWithoutStore()
	}
	system := cryptorand.Reader
	cryptorand.Reader = bytes.NewReader(b.Identity[:]) // NewBackend reads its identity from here
	backend, err := sdk.NewBackend(cfg, handlers)
	cryptorand.Reader = system
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if b.Dir == "" {
		go harness.Repeat(ctx, time.Second, func(int) { b.emit(event{Op: "serving", N: backend.Rooms(), Sessions: backend.Sessions()}) })
	}
	return backend.Run(ctx)
}

func (b *storedBackend) handlers() sdk.Handlers {
	return sdk.Handlers{
		NewRoom: func(r *sdk.Room, _ string, _ []byte) error {
			r.Data = roomContent{}
			b.startTicks(r)
			return nil
		},
		Load: func(r *sdk.Room) error {
			b.emit(event{Op: "loaded", Room: r.ID().String(), Epoch: uint64(r.Epoch()), Text: b.Version})
			b.crashIn("load", r)
			content := roomContent{}
			r.Data = content
			b.startTicks(r)
			if r.Saved() == nil {
				return nil
			}
			return json.Unmarshal(r.Saved(), &content)
		},
		Join:    func(r *sdk.Room, _ *sdk.Session) error { b.crashIn("join", r); return nil },
		Request: b.request,
		Alarm:   b.alarm,
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			b.crashIn("message", r)
			if string(data) == blockingMessage {
				b.stopUntilResumed("blocked")
				return
			}
			number, padding, _ := strings.Cut(string(data), " ")
			n, _ := strconv.Atoi(number)
			r.Data.(roomContent).apply(from.User(), n)
			from.Send(fmt.Appendf(nil, "%d %d %s %s", n, uint64(r.Epoch()), b.Name, padding))
		},
		Save: func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
		Gone: func(r *sdk.Room) { b.emit(event{Op: "gone", Room: r.ID().String()}) },
	}
}

// unstoredRoom is the data of one load of a room without a store.
type unstoredRoom struct {
	last       map[string]int // by client, the highest number that the room has handled
	broadcasts int
}

// handlersWithoutStore reply like the others. No store shows afterwards what a room has handled, so they emit each message that
// comes out of turn. Every tenth message of a client also causes a numbered broadcast, and an empty room is released.
func (b *storedBackend) handlersWithoutStore() sdk.Handlers {
	return sdk.Handlers{
		Message: func(r *sdk.Room, from *sdk.Session, data []byte) {
			room, isLoaded := r.Data.(*unstoredRoom)
			if !isLoaded {
				room = &unstoredRoom{last: map[string]int{}}
				r.Data = room
				b.emit(event{Op: "loaded", Room: r.ID().String(), Epoch: uint64(r.Epoch())})
			}
			e := event{Op: "out of turn", Room: r.Name()}
			if _, err := fmt.Fscan(bytes.NewReader(data), &e.N, &e.User); err != nil {
				b.emit(event{Op: "failed", User: from.User(), Text: fmt.Sprintf("its room received %.80q", data)})
				return
			}
			last, isKnown := room.last[e.User]
			e.Lost = e.N - last - 1
			if isKnown && e.Lost != 0 {
				b.emit(e)
			}
			room.last[e.User] = max(last, e.N)
			_, rest, _ := bytes.Cut(data, []byte(" "))
			from.Send(fmt.Appendf(nil, "%d %d %s %s", e.N, uint64(r.Epoch()), b.Name, rest))
			if e.N%10 == 0 {
				room.broadcasts++
				r.Broadcast(fmt.Appendf(nil, "%d %d %s %s", room.broadcasts, uint64(r.Epoch()), b.Name, everyone))
			}
		},
		Leave: func(r *sdk.Room, _ *sdk.Session) {
			if len(r.Sessions()) == 0 {
				r.Release()
			}
		},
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
	if data[4] != kindState {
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
