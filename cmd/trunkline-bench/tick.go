package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
)

var errInput = errors.New("the server received an input that is corrupted or out of order")

// tickEntries returns the comparisons of Trunkline with the proxies for a game whose clients send inputs and receive a broadcast at each
// tick. It rounds the number of clients up to whole rooms, because only a full room ticks.
func (c *peersCommand) tickEntries(l contestLoad) []entry {
	measure := func(ctx context.Context, t *target) (sample, error) {
		rooms := (int(l.conns) + tickPerRoom - 1) / tickPerRoom
		conns, err := t.connectAll(ctx, rooms*tickPerRoom, tickPerRoom)
		if err != nil {
			return sample{}, err
		}
		load := &tickLoad{workload: newWorkload(ctx, loadFlags{tickMessageSize, c.timingFlags}, conns)}
		defer load.close()
		load.startSender(tickRate)
		return load.measure(t.server)
	}

	proxied := l.webSocket(hathoraClients)
	proxied.baseline = "tick"
	return c.webSocketEntries(l, backendCommand{Tick: true}, measure, proxyRows(proxied, measure)...)
}

// tickLoad is a workload whose clients receive the broadcasts of a tickRoom instead of echoes. An input and a delivered broadcast
// together count as one message, like the two halves of an echo.
type tickLoad struct {
	*workload
	confirmed atomic.Int64 // the sum over all clients of the number of inputs in their latest broadcast
}

func (l *tickLoad) measure(s *server) (sample, error) {
	for i := range l.conns {
		l.spawn(func() error { return l.receive(i) })
	}
	result, err := l.workload.measure(s)
	if err != nil {
		return sample{}, err
	}
	return result, retry(l.ctx, deliveryTimeout, l.checkInputs)
}

// checkInputs fails unless each client has received a broadcast that counts all inputs sent to its room. Broadcasts arrive in order, so
// success also means that no earlier one is missing.
func (l *tickLoad) checkInputs() error {
	sent := l.expected.Load()
	if confirmed := l.confirmed.Load() / tickPerRoom; confirmed != sent {
		return fmt.Errorf("wait for the last broadcasts: they confirm %d of %d inputs", confirmed, sent)
	}
	return nil
}

func (l *tickLoad) receive(index int) error {
	r := receiver{workload: l.workload, index: index}
	var confirmed int64
	handle := func(broadcast []byte) error {
		r.batch = r.batch[:0]
		err := r.verify(broadcast)
		if err != nil || len(r.batch) == 0 { // a probe adds nothing to the batch
			return err
		}
		inputs := int64(binary.BigEndian.Uint64(broadcast[8:]))
		if inputs == badInput {
			return errInput
		}
		l.received.Add(1)
		l.confirmed.Add(inputs - confirmed)
		confirmed = inputs
		return nil
	}

	for {
		if err := l.conns[index].receive(handle); err != nil {
			return fmt.Errorf("receive on connection %d: %w", index+1, err)
		}
	}
}
