package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// These size the benchmark's game: the players and units of a room, the length of the world's side, and the bytes of a tick.
// sdk/js/bench/realtime.js is the same game, with the same constants and formats.
const (
	seats     = 8
	units     = 250 // about 10 KB of JSON
	worldSize = 10_000
	tickSize  = 64
)

// gameConfig tells a game backend of either SDK its node's address, its secret, its store, its tick rate, and the times for saves and
// for a stall of the store. Zero leaves an option of the SDK unset.
type gameConfig struct {
	Tunnel, Secret                string
	Store, Directory, PostgresURL string
	Hz                            int
	SaveEveryMs, StallMs          int64
}

// gameTick is what a room broadcasts at each tick: its backend's process ID, the number of messages that were out of order, and each
// player's message count. It is encoded by hand, because each player decodes every tick.
type gameTick struct {
	Backend  uint32 // process ID
	Disorder uint32
	Counts   [seats]uint32
}

func (t gameTick) encode() []byte {
	b := make([]byte, tickSize)
	binary.BigEndian.PutUint32(b, t.Backend)
	binary.BigEndian.PutUint32(b[4:], t.Disorder)
	for seat, count := range t.Counts {
		binary.BigEndian.PutUint32(b[8+4*seat:], count)
	}
	return b
}

func decodeGameTick(b []byte) gameTick {
	t := gameTick{Backend: binary.BigEndian.Uint32(b), Disorder: binary.BigEndian.Uint32(b[4:])}
	for seat := range t.Counts {
		t.Counts[seat] = binary.BigEndian.Uint32(b[8+4*seat:])
	}
	return t
}

// gameWorld is the state that a room of the benchmark's game saves: its counts of the players' messages, and its units.
type gameWorld struct {
	Counts   [seats]uint32 // each player's messages
	Disorder uint32        // messages whose number was not the next of their player
	Units    []unit
}

type unit struct{ X, Y, DX, DY int }

func newWorld() *gameWorld {
	w := &gameWorld{Units: make([]unit, units)}
	for i := range w.Units {
		w.Units[i] = unit{rand.N(worldSize), rand.N(worldSize), 1 + rand.N(999), 1 + rand.N(999)}
	}
	return w
}

// count adds a player's message to the count of its seat, and also to Disorder if the message is out of order. A message consists of the
// seat (1 byte) and the message's number (4 bytes).
func (w *gameWorld) count(message []byte) {
	seat := message[0]
	w.Counts[seat]++
	if binary.BigEndian.Uint32(message[1:]) != w.Counts[seat] {
		w.Disorder++
	}
}

func (w *gameWorld) move() {
	for i := range w.Units {
		u := &w.Units[i]
		u.X, u.Y = (u.X+u.DX)%worldSize, (u.Y+u.DY)%worldSize
	}
}

func gameHandlers(hz int) sdk.Handlers {
	pid := uint32(os.Getpid())
	return sdk.Handlers{
		Load: func(r *sdk.Room) error {
			w := newWorld()
			r.Data = w
			r.Every(time.Second/time.Duration(hz), func(time.Duration) {
				w.move()
				_ = r.Broadcast(gameTick{pid, w.Disorder, w.Counts}.encode()) // the players notice a missing tick
			})
			if r.Saved() == nil {
				return nil
			}
			return json.Unmarshal(r.Saved(), w)
		},
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) { r.Data.(*gameWorld).count(data) },
		Request: func(*sdk.Room, http.ResponseWriter, *http.Request, sdk.Caller) {}, // forces a commit
		Save:    func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
	}
}

// gameBackendCommand runs the Go backend of the benchmark's game. When it has attached to its node, it prints the URL of its controls,
// which let the benchmark stall the store and read how often it was called.
type gameBackendCommand struct {
	Config string `env:"BENCH_GAME"` // a gameConfig in JSON
}

func (c *gameBackendCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	var game gameConfig
	if err := json.Unmarshal([]byte(c.Config), &game); err != nil {
		return fmt.Errorf("decode BENCH_GAME: %w", err)
	}

	bucket, err := newMeteredBucket(game)
	if err != nil {
		return err
	}
	controls, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go http.Serve(controls, bucket.controls()) // ends with the process

	cfg := sdk.BackendConfig{
		Addrs: []string{game.Tunnel}, Plain: true, Secret: sdk.Secret(game.Secret), SaveEvery: millis(game.SaveEveryMs),
		OnAttached: func(string) { fmt.Fprintf(out, "http://%s\n", controls.Addr()) },
	}
	if game.Store != noStore {
		cfg.Store = bucket
	}
	cfg.NoStore = cfg.Store == nil

	backend, err := sdk.NewBackend(cfg, gameHandlers(game.Hz))
	if err != nil {
		return err
	}
	return backend.Run(ctx)
}
