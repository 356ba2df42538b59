package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// pingInterval is how often Ping asks again. A failover may lose an answer, but not those to later questions.
const pingInterval = 100 * time.Millisecond

var errLeft = errors.New("the player has left")

// Player plays the game in one room, through a node or on a direct connection.
type Player struct {
	world    *World
	send     func([]byte) error
	flush    func(context.Context) error // waits for the acknowledgements; nil on a direct connection
	gaps     atomic.Int64
	running  context.Context // its cause says why the player has ended
	end      context.CancelCauseFunc
	received chan struct{} // signals a message

	mu       sync.Mutex
	place    Place
	waits    []Wait // one for each ping; their numbers begin with 1
	answered int    // the number of the last ping with an answer
	ticks    []Tick
}

// Place says where a player plays. Node and Room are empty on a direct connection.
type Place struct {
	Node    string // the region of the player's node
	Backend string // the region of the backend that has answered last
	Room    string // the room's ID
}

// Tick is a tick that a player has received.
type Tick struct{ Sent, Received time.Time }

func (w *World) newPlayer() *Player {
	p := &Player{world: w, received: make(chan struct{}, 1)}
	p.running, p.end = context.WithCancelCause(w.running)
	return p
}

func (p *Player) receive(message []byte) {
	fields := strings.Fields(string(message))
	if len(fields) < 2 {
		p.end(fmt.Errorf("unexpected message %.80q", message))
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch fields[0] {
	case "hello":
		p.place.Backend = fields[1]
	case "tick":
		sent, _ := strconv.ParseInt(fields[1], 10, 64)
		p.ticks = append(p.ticks, Tick{time.UnixMicro(sent), time.Now()})
	default:
		number, _ := strconv.Atoi(fields[0])
		for ; p.answered < min(number, len(p.waits)); p.answered++ {
			w := &p.waits[p.answered]
			w.Took = time.Since(w.Asked)
		}
		p.place.Backend = fields[1]
	}
	chans.TrySend(p.received, struct{}{})
}

// waitUntil waits for a message after which done is true. It calls done with p.mu held. Only one goroutine may wait at a time.
func (p *Player) waitUntil(ctx context.Context, limit time.Duration, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		p.mu.Lock()
		isDone := done()
		p.mu.Unlock()
		if isDone {
			return nil
		}
		select {
		case <-p.received:
		case <-p.running.Done():
			return context.Cause(p.running)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *Player) waitForHello(ctx context.Context) (*Player, error) {
	if err := p.waitUntil(ctx, timeout, func() bool { return p.place.Backend != "" }); err != nil {
		p.Leave()
		return nil, fmt.Errorf("wait for the first message: %w", err)
	}
	return p, nil
}

// Place returns where the player is now.
func (p *Player) Place() Place {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.place
}

// Leave ends the player's session.
func (p *Player) Leave() { p.end(errLeft) }

// ask sends the next ping, and returns its number.
func (p *Player) ask() (number int, err error) {
	p.mu.Lock()
	p.waits = append(p.waits, Wait{Asked: time.Now()})
	number = len(p.waits)
	p.mu.Unlock()
	return number, p.send([]byte(strconv.Itoa(number)))
}

// Ping returns the time until the room answers a message.
func (p *Player) Ping(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	first := 0
	for ctx.Err() == nil && time.Since(began) < timeout {
		number, err := p.ask()
		if err != nil {
			return 0, err
		}
		first = cmp.Or(first, number)
		err = p.waitUntil(ctx, pingInterval, func() bool { return p.answered >= first })
		if err == nil || p.running.Err() != nil {
			return time.Since(began), err
		}
	}
	return 0, errors.Join(fmt.Errorf("no answer after %v at %+v", time.Since(began).Round(time.Second), p.Place()), ctx.Err())
}

// SetAlarm makes the room set its alarm, which is due after the room has had time to rest.
func (p *Player) SetAlarm(ctx context.Context) error {
	if err := p.send([]byte("alarm")); err != nil {
		return err
	}
	_, err := p.Ping(ctx)
	return err
}

// StartTicks makes the room tick.
func (p *Player) StartTicks() error { return p.send([]byte("tick")) }

// TicksBetween returns the ticks that were sent in a period. It waits for a later one, so late ticks are not left out.
func (p *Player) TicksBetween(ctx context.Context, from, to time.Time) (ticks []Tick, err error) {
	err = p.waitUntil(ctx, timeout, func() bool { return len(p.ticks) > 0 && p.ticks[len(p.ticks)-1].Sent.After(to) })
	if err != nil {
		return nil, fmt.Errorf("wait for the last tick: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, tick := range p.ticks {
		if !tick.Sent.Before(from) && !tick.Sent.After(to) {
			ticks = append(ticks, tick)
		}
	}
	return ticks, nil
}
