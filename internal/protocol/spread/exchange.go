package spread

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	callTimeout        = 20 * time.Second
	minRetry, maxRetry = 100 * time.Millisecond, 2 * time.Second
	// warnAfter is how long calls to a peer may fail before that is logged. A peer that is starting or has died fails for a shorter time.
	warnAfter = 20 * time.Second
)

// exchange pushes one topic's records to one peer, and pulls that peer's, until the peer disappears or restarts. Node.mu guards its
// mutable fields.
type exchange struct {
	topic *Topic
	peer  Peer
	ctx   context.Context // ends when the peer disappears
	close context.CancelFunc

	push, pull task
	sent       uint64 // the peer has this node's records up to here, or knows that it must pull them
	unwanted   bool
}

// task is the state of a push or pull, which has a goroutine only while it is due. Requests during a run cause one further run.
type task struct{ due, running, failing bool }

func (e *exchange) startPush() {
	if !e.unwanted {
		e.start(&e.push, e.pushAll)
	}
}

func (e *exchange) startPull() { e.start(&e.pull, e.pullAll) }

func (e *exchange) start(t *task, work func() error) {
	t.due = true
	if !t.running && e.ctx.Err() == nil {
		t.running = true
		e.topic.node.tasks.Go(func() { e.run(t, work) })
	}
}

func (e *exchange) run(t *task, work func() error) {
	n := e.topic.node
	delay := minRetry
	succeeded := time.Now()
	warned := false

	for err := error(nil); e.next(t, err); {
		if err = work(); err == nil || e.ctx.Err() != nil {
			delay = minRetry
			succeeded = time.Now()
			warned = false
			continue
		}

		e.topic.failures.Add(1)
		if !warned && time.Since(succeeded) >= warnAfter {
			warned = true
			n.log.Warn("cannot exchange records with a peer; retrying", "records", e.topic.name, "peer", e.peer.Name, "err", err)
		}

		chans.Sleep(e.ctx, delay)
		delay = backoff.Next(delay, minRetry, maxRetry)
	}
}

// next records the result of one run of a push or pull task, and reports whether the task must run again. It must if the run has failed
// or another was requested meanwhile, as long as the exchange with the peer has not ended.
func (e *exchange) next(t *task, err error) bool {
	e.topic.node.mu.Lock()
	defer e.topic.node.mu.Unlock()
	t.failing = err != nil
	t.running = (t.due || t.failing) && e.ctx.Err() == nil
	t.due = false
	return t.running
}

// advance records that the peer needs no push of this node's records up to seq. It returns the highest such number so far, and whether
// the peer wants this topic's records at all.
func (e *exchange) advance(seq uint64) (sent uint64, wanted bool) {
	e.topic.node.mu.Lock()
	defer e.topic.node.mu.Unlock()
	e.sent = max(e.sent, seq)
	return e.sent, !e.unwanted
}

func (e *exchange) pushAll() error {
	log := e.topic.log
	origin := log.Origin()
	head := log.Seen(log.Origin())

	for sent, wanted := e.advance(0); wanted && sent < head; {
		page, err := log.Read(Vector{origin: sent}, false)
		if err != nil || len(page.Data) == 0 {
			return err
		}
		response, _, err := e.call(request{Verb: verbPush, Seen: Vector{origin: sent}}, page.Data)
		if err != nil {
			return err
		}

		if response.Gap {
			page.Last = head
		}
		sent, wanted = e.advance(page.Last)
	}
	return nil
}

// pullAll compares the two nodes' vectors, and then fetches and stores the records that the peer has and this node lacks, page by page.
// Only one pull of a topic fetches at a time.
func (e *exchange) pullAll() error {
	log := e.topic.log
	seen, err := log.Vector()
	if err != nil {
		return err
	}
	compared, _, err := e.call(request{Verb: verbCompare, Seen: seen}, nil)
	if err != nil || len(compared.Ahead) == 0 {
		return err
	}

	// Wait for the turn only after the comparison, so that a dead peer delays no other pull.
	select {
	case e.topic.pulling <- struct{}{}:
		defer func() { <-e.topic.pulling }()
	case <-e.ctx.Done():
		return nil
	}

	for {
		// Read the vector anew, because the last page, or another pull during the wait, may have brought the missing records.
		if seen, err = log.Vector(); err != nil || len(compared.Ahead.beyond(seen)) == 0 {
			return err
		}
		response, data, err := e.call(request{Verb: verbPull, Seen: seen}, nil)
		if err == nil && len(data) > 0 {
			err = log.Write(e.peer.Name, data)
		}
		if err != nil || !response.More {
			return err
		}
	}
}

func (e *exchange) call(req request, data []byte) (resp response, _ []byte, err error) {
	ctx, cancel := context.WithTimeout(e.ctx, callTimeout)
	defer cancel()

	t := e.topic
	req.Topic = t.name
	req.Start = t.node.start.Load()
	if data, err = e.peer.Call(ctx, encode(req, data)); err == nil {
		data, err = decode(data, &resp)
	}

	if resp.Unwanted {
		t.node.mu.Lock()
		e.unwanted = true
		t.backups = nil
		t.node.mu.Unlock()
	}
	return resp, data, err
}

// beyond returns the origins for which this vector has a higher sequence number than the other vector, with those numbers.
func (v Vector) beyond(other Vector) Vector {
	ahead := Vector{}
	for origin, seq := range v {
		if seq > other[origin] {
			ahead[origin] = seq
		}
	}
	return ahead
}
