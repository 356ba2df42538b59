package sdk_test

import (
	"cmp"
	"context"
	"encoding/json"
	"log"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
)

const arenaSpeed = 200 // pixels per second

type arenaPlayer struct {
	X         float64 `json:"x"`
	Direction int     `json:"-"` // not saved, so players stand still after a load
	Shots     int     `json:"shots"`
}

type arena struct {
	Players map[string]*arenaPlayer `json:"players"`
}

func loadArena(r *sdk.Room) error {
	g := &arena{Players: map[string]*arenaPlayer{}}
	if saved := r.Saved(); saved != nil {
		if err := json.Unmarshal(saved, g); err != nil {
			return err
		}
	}
	r.Data = g
	r.Every(time.Second/30, func(elapsed time.Duration) {
		for _, p := range g.Players {
			p.X += float64(p.Direction) * arenaSpeed * min(elapsed.Seconds(), 0.1)
		}
		state, _ := json.Marshal(g)
		r.BroadcastUnreliable(state)
	})
	return nil
}

func joinArena(r *sdk.Room, s *sdk.Session) error {
	players := r.Data.(*arena).Players
	if players[s.User()] == nil {
		players[s.User()] = &arenaPlayer{}
	}
	s.Data = players[s.User()]
	return nil
}

func steer(_ *sdk.Room, s *sdk.Session, data []byte) {
	var input struct {
		Fire      bool
		Direction int
	}
	if json.Unmarshal(data, &input) != nil {
		s.Close(4600, "Invalid message")
	} else if p := s.Data.(*arenaPlayer); input.Fire {
		p.Shots++
	} else {
		p.Direction = cmp.Compare(input.Direction, 0)
	}
}

func freeSeats(r *sdk.Room, users ...string) {
	for _, user := range users {
		if !slices.ContainsFunc(r.Sessions(), func(s *sdk.Session) bool { return s.User() == user }) {
			delete(r.Data.(*arena).Players, user)
		}
	}
}

var arenaHandlers = sdk.Handlers{
	NewRoom:    func(r *sdk.Room, _ string, _ []byte) error { return loadArena(r) },
	Load:       loadArena,
	Save:       func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
	Join:       joinArena,
	Message:    steer,
	Disconnect: func(_ *sdk.Room, s *sdk.Session) { s.Data.(*arenaPlayer).Direction = 0 },
	Leave:      func(r *sdk.Room, s *sdk.Session) { freeSeats(r, s.User()) },
	Rejoined:   func(r *sdk.Room) { freeSeats(r, slices.Collect(maps.Keys(r.Data.(*arena).Players))...) },
}

// This backend runs the game of docs/build/plain/game-loops.md, and survives a crash. The directory "rooms" must exist.
func Example_gameLoop() {
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{"localhost:7147"}, Plain: true, Secret: "dev-secret",
		Store: store.Dir("rooms"), Grace: 200 * time.Millisecond, ReleaseAfter: 30 * time.Second,
	}, arenaHandlers)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := backend.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
