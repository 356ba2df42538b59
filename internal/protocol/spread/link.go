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
	// warnAfter exceeds the time for which a peer that starts or has died keeps failing.
	warnAfter = 20 * time.Second
)

// link is the replication state of one topic with one run of a peer. Node.mu guards its mutable fields.
type link struct {
	topic *Topic
	peer  Peer
	ctx   context.Context // ends when the peer disappears
	close context.CancelFunc

	push, pull task
	sent       uint64 // the peer has this node's records up to here, or knows that it must pull them
	unwanted   bool
}

// task is work that has a goroutine only while it is due. Requests during a run cause one further run.
type task struct{ due, running, failing bool }

func (l *link) startPush() {
	if !l.unwanted {
		l.start(&l.push, l.pushAll)
	}
}

func (l *link) startPull() { l.start(&l.pull, l.pullAll) }

func (l *link) start(t *task, work func() error) {
	t.due = true
	if !t.running && l.ctx.Err() == nil {
		t.running = true
		l.topic.node.tasks.Go(func() { l.run(t, work) })
	}
}

func (l *link) run(t *task, work func() error) {
	n := l.topic.node
	delay := minRetry
	succeeded := time.Now()
	warned := false

	for err := error(nil); l.next(t, err); {
		if err = work(); err == nil || l.ctx.Err() != nil {
			delay = minRetry
			succeeded = time.Now()
			warned = false
			continue
		}

		l.topic.failures.Add(1)
		if !warned && time.Since(succeeded) >= warnAfter {
			warned = true
			n.log.Warn("cannot exchange records with a peer; retrying", "records", l.topic.name, "peer", l.peer.Name, "err", err)
		}

		chans.Sleep(l.ctx, delay)
		delay = backoff.Next(delay, minRetry, maxRetry)
	}
}

// next reports whether the task must run again after a run that has returned err.
func (l *link) next(t *task, err error) bool {
	l.topic.node.mu.Lock()
	defer l.topic.node.mu.Unlock()
	t.failing = err != nil
	t.running = (t.due || t.failing) && l.ctx.Err() == nil
	t.due = false
	return t.running
}

// advance raises sent to at least seq. It returns sent, and whether the peer wants more.
func (l *link) advance(seq uint64) (sent uint64, wanted bool) {
	l.topic.node.mu.Lock()
	defer l.topic.node.mu.Unlock()
	l.sent = max(l.sent, seq)
	return l.sent, !l.unwanted
}

func (l *link) pushAll() error {
	log := l.topic.log
	origin, head := log.Origin(), log.Seen(log.Origin())

	for sent, wanted := l.advance(0); wanted && sent < head; {
		page, err := log.Read(Vector{origin: sent}, false)
		if err != nil || len(page.Data) == 0 {
			return err
		}
		response, _, err := l.call(request{Verb: verbPush, Seen: Vector{origin: sent}}, page.Data)
		if err != nil {
			return err
		}

		if response.Gap {
			page.Last = head
		}
		sent, wanted = l.advance(page.Last)
	}
	return nil
}

// pullAll fetches the records that the peer has and this node lacks. It compares the vectors before it waits for its turn to pull, so
// that a dead peer delays no other pull.
func (l *link) pullAll() error {
	log := l.topic.log
	seen, err := log.Vector()
	if err != nil {
		return err
	}
	compared, _, err := l.call(request{Verb: verbCompare, Seen: seen}, nil)
	if err != nil || len(compared.Ahead) == 0 {
		return err
	}

	select {
	case l.topic.pulling <- struct{}{}:
		defer func() { <-l.topic.pulling }()
	case <-l.ctx.Done():
		return nil
	}

	for {
		if seen, err = log.Vector(); err != nil || len(compared.Ahead.beyond(seen)) == 0 {
			return err
		}
		response, data, err := l.call(request{Verb: verbPull, Seen: seen}, nil)
		if err == nil && len(data) > 0 {
			err = log.Write(l.peer.Name, data)
		}
		if err != nil || !response.More {
			return err
		}
	}
}

func (l *link) call(req request, data []byte) (resp response, _ []byte, err error) {
	ctx, cancel := context.WithTimeout(l.ctx, callTimeout)
	defer cancel()

	t := l.topic
	req.Topic = t.name
	req.Start = t.node.start.Load()
	if data, err = l.peer.Call(ctx, encode(req, data)); err == nil {
		data, err = decode(data, &resp)
	}

	if resp.Unwanted {
		t.node.mu.Lock()
		l.unwanted = true
		t.backups = nil
		t.node.mu.Unlock()
	}
	return resp, data, err
}

// beyond returns the entries of v that exceed those of other.
func (v Vector) beyond(other Vector) Vector {
	ahead := Vector{}
	for origin, seq := range v {
		if seq > other[origin] {
			ahead[origin] = seq
		}
	}
	return ahead
}
