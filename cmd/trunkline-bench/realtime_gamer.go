package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
)

const sendInterval = 500 * time.Millisecond

// gamer is a player of the benchmark realtime. Its SDK client sends numbered messages to a room, and it records when ticks and
// acknowledgements arrive.
type gamer struct {
	seat   int
	client *sdk.Client

	mu       sync.Mutex
	tick     gameTick    // the last one
	arrivals []time.Time // of all ticks
	acked    []ackedMessage
}

type ackedMessage struct {
	due  time.Time
	wait time.Duration
}

func newGamer(seat int, cfg sdk.ClientConfig) (g *gamer, err error) {
	g = &gamer{seat: seat}
	cfg.OnMessage = g.receive
	cfg.Log = slog.New(slog.DiscardHandler)
	g.client, err = sdk.NewClient(cfg)
	return g, err
}

func (g *gamer) receive(data []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tick = decodeGameTick(data)
	g.arrivals = append(g.arrivals, time.Now())
}

// send sends a numbered message at every sendInterval until stop is canceled, beginning at a random offset after start. It records how long
// each acknowledgement takes, and returns when all have arrived. A late sender catches up, so that a busy machine keeps the full load.
//
// Waiting for an acknowledgement makes the backend commit, so if hasSaveEvery is set, the waits begin only when stop is canceled.
func (g *gamer) send(ctx, stop context.Context, start time.Time, hasSaveEvery bool) error {
	var waiting errgroup.Group
	first := start.Add(rand.N(sendInterval))
	for sent := uint32(0); ; sent++ {
		due := first.Add(time.Duration(sent) * sendInterval)
		if wait := time.Until(due); wait > 0 && !chans.Sleep(stop, wait) && time.Now().Before(due) {
			return waiting.Wait()
		}

		sentAt := time.Now()
		if err := g.client.Send(binary.BigEndian.AppendUint32([]byte{byte(g.seat)}, sent+1)); err != nil {
			return errors.Join(fmt.Errorf("send a message: %w", err), waiting.Wait())
		}
		waiting.Go(func() error {
			if hasSaveEvery {
				<-stop.Done()
			}
			return g.awaitAck(ctx, due, sentAt)
		})
	}
}

func (g *gamer) awaitAck(ctx context.Context, due, sentAt time.Time) error {
	if err := g.client.Flush(ctx); err != nil {
		return fmt.Errorf("wait for an acknowledgement: %w", err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.acked = append(g.acked, ackedMessage{due, time.Since(sentAt)})
	return nil
}

// checkCount fails unless the last tick counts exactly the player's acknowledged messages, and none out of order. The caller holds g.mu.
func (g *gamer) checkCount() error {
	if counted := g.tick.Counts[g.seat]; int(counted) != len(g.acked) || g.tick.Disorder > 0 {
		return fmt.Errorf("a room has counted %d of a player's %d messages, and %d messages out of turn", counted, len(g.acked), g.tick.Disorder)
	}
	return nil
}

// timesBetween returns the player's gaps between ticks that overlap a period, and how long each message that was due in the period has
// waited for its acknowledgement.
func (g *gamer) timesBetween(from, to time.Time) (gaps, acks []time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, end := range g.arrivals[1:] {
		if start := g.arrivals[i]; end.After(from) && start.Before(to) {
			gaps = append(gaps, end.Sub(start))
		}
	}
	for _, m := range g.acked {
		if m.due.After(from) && m.due.Before(to) {
			acks = append(acks, m.wait)
		}
	}
	return gaps, acks
}

// ticksSince returns the arrival times of the player's ticks after start, relative to start, with duration as the measurement's end.
func (g *gamer) ticksSince(start time.Time, duration time.Duration) tickTimes {
	g.mu.Lock()
	defer g.mu.Unlock()
	ticks := tickTimes{end: duration}
	for _, at := range g.arrivals {
		if at.After(start) {
			ticks.arrivals = append(ticks.arrivals, at.Sub(start))
		}
	}
	return ticks
}
