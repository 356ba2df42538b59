package bench

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/process"
)

// listeners are the clients of one room, in a process of their own. They receive the messages of sender, a client in this process.
type listeners struct {
	process *process.Process
	sender  *conn
	size    int
	sent    atomic.Int64
	got     atomic.Int64 // by sender, which is in the room too
	broken  chan error   // of a broadcast that could not be sent
}

// roomInfo is what the process of the listeners prints once all have joined.
type roomInfo struct {
	Greeting []byte `json:"greeting"` // first message of another client of the room; empty: the server has no rooms
}

// startListeners connects o.Conns clients to a room of an app, or to a server without apps. Their process has the lowest
// priority, since clients normally run on other machines than the nodes.
func (l *lab) startListeners(ctx context.Context, address, app string, o options) (*listeners, error) {
	p, err := l.start(ctx, process.Command{
		Name: "listeners", Ready: true,
		Args: []string{"bench", "child-listeners", "--address", address, "--app", app, "--conns", strconv.Itoa(o.Conns), "--size", strconv.Itoa(o.Size)},
	})
	if err != nil {
		return nil, err
	}
	var room roomInfo
	if err := json.Unmarshal([]byte(p.Line()), &room); err != nil {
		return nil, fmt.Errorf("start listeners: %w", err)
	}
	e := listenersAt(address, app, 1).endpoint
	e.max = maxMessage + o.Size
	if len(room.Greeting) > 0 {
		e.greeting = func(int) []byte { return room.Greeting }
	}
	a := &listeners{process: p, size: o.Size, broken: make(chan error, 1)}
	if a.sender, err = e.open(ctx, 0); err != nil {
		return nil, fmt.Errorf("start listeners: %w", err)
	}
	go func() { // ends with the connection
		for a.sender.read(func([]byte) error { a.got.Add(1); return nil }) == nil {
		}
	}()
	return a, nil
}

// listenersAt describes the connections of listeners.
func listenersAt(address, app string, conns int) *contender {
	e := endpoint{address: address, host: address, path: "/", sources: newSources(address)}
	if app == "" {
		return &contender{Name: "listeners", endpoint: e}
	}
	e.path = "/connect/" + app
	return &contender{Name: "listeners", endpoint: e, rooms: &rooms{endpoint: &e, app: app, perRoom: conns}}
}

// broadcast sends a message to the room at each interval until stop is called.
func (l *listeners) broadcast(every time.Duration) (stop func()) {
	stopped := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		message := appendClientFrame(nil, ws.OpBinary, make([]byte, l.size))
		clock := time.NewTicker(every)
		defer clock.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-clock.C:
			}
			l.sender.nc.SetWriteDeadline(time.Now().Add(drainLimit))
			if _, err := l.sender.nc.Write(message); err != nil {
				select {
				case l.broken <- err:
				default: // check has the first one
				}
				return
			}
			l.sent.Add(1)
		}
	})
	return func() {
		close(stopped)
		sender.Wait()
	}
}

// check returns an error if broadcasts did not arrive or a listener was disconnected.
func (l *listeners) check() error {
	select {
	case <-l.process.Done():
		return fmt.Errorf("the listeners have ended: %s", l.process.Tail())
	case err := <-l.broken:
		return fmt.Errorf("send a broadcast: %w", err)
	default:
	}
	if sent, got := l.sent.Load(), l.got.Load(); got < sent/2 {
		return fmt.Errorf("%d of %d broadcasts arrived", got, sent)
	}
	return nil
}

func (l *listeners) close() { l.sender.close() }

// runListeners runs the process of the listeners.
func runListeners(ctx context.Context, args []string, stdout io.Writer) error {
	f := flag.NewFlagSet("child-listeners", flag.ContinueOnError)
	address := f.String("address", "", "host:port")
	app := f.String("app", "", "empty: a server without apps")
	n := f.Int("conns", 1, "clients")
	size := f.Int("size", 0, "bytes of a message")
	if err := f.Parse(args); err != nil {
		return fmt.Errorf("%w: %w", ErrUsage, err)
	}
	c := listenersAt(*address, *app, *n)
	conns, err := c.connect(ctx, *n, *size)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	var room roomInfo
	if c.rooms != nil {
		room.Greeting = connectMessage(c.rooms.rooms[0], c.rooms.tokens[0])
	}
	if err := lowerPriority(); err != nil {
		return err
	}
	ended := make(chan error, len(conns))
	for _, c := range conns {
		go func() {
			for {
				if err := c.read(func([]byte) error { return nil }); err != nil {
					ended <- err
					return
				}
			}
		}()
	}
	if err := json.NewEncoder(stdout).Encode(room); err != nil {
		return err
	}
	select {
	case err := <-ended:
		return errors.Join(errors.New("a client was disconnected"), err)
	case <-ctx.Done():
		return nil
	}
}
