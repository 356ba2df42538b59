package drill

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"
)

// This file implements the deprecated `trunkline demo --json`, whose report keeps the format of release 06d001e9.

// demoReport is the JSON summary of a demo: the counts of its clients, messages and faults, and how the rooms and clients have recovered
// from the killed backend and the killed node. All times are in seconds.
type demoReport struct {
	Clients     int         `json:"clients"`
	Connected   int         `json:"connected"`
	Rooms       int         `json:"rooms"`
	Sent        int         `json:"sent"`
	Answered    int         `json:"answered"`
	Lost        int         `json:"lost"` // messages without a reply
	Duplicated  int         `json:"duplicated"`
	OutOfOrder  int         `json:"out_of_order"`
	Misrouted   int         `json:"misrouted"` // replies to a message that the client has not sent
	Gaps        int         `json:"gaps_announced"`
	Disconnects int         `json:"disconnects"` // from a running node
	LongestGap  float64     `json:"longest_gap_seconds"`
	Moved       []movedRoom `json:"moved"` // the rooms of the killed backend
	Recovery    float64     `json:"recovery_seconds"`
	Unrecovered int         `json:"unrecovered"`
	Node        nodeDeath   `json:"node"`
	Seconds     float64     `json:"seconds"`
}

type movedRoom struct {
	Room    string  `json:"room"`
	To      string  `json:"to"`
	Seconds float64 `json:"seconds"` // until the room's first reply; 0 if there was none
}

// nodeDeath is the part of a demo's JSON report about the killed node: how soon its clients have reconnected and got a reply, and how soon
// the rooms whose tunnel it held have resumed.
type nodeDeath struct {
	Name        string  `json:"name"`
	Clients     int     `json:"clients"`
	Reconnects  int     `json:"reconnects"`
	Reconnected float64 `json:"reconnected_seconds"`
	Answered    float64 `json:"answered_seconds"`
	Unanswered  int     `json:"unanswered"`
	Rooms       int     `json:"rooms"`
	Resumed     float64 `json:"resumed_seconds"`
	Silent      int     `json:"silent"`
	Strays      int     `json:"strays"` // rooms that changed their backend
}

// DemoJSON kills a backend and then the owner node in one test cluster, like [Demo], and calls print with a summary to encode as JSON. It
// returns an error if a promise was broken. Otherwise, with o.Keep, the cluster keeps running until ctx is canceled.
func DemoJSON(ctx context.Context, o DemoOptions, progress io.Writer, print func(summary any) error) error {
	return explainInterrupt(ctx, withCluster(ctx, o.Load, progress, func(ctx context.Context, cl *cluster) error {
		s := demoReport{Clients: o.Clients, Rooms: o.Rooms}
		v, clients, err := cl.killAndWatch(ctx, killBackend)
		if err != nil {
			return err
		}
		s.addBackendDeath(v, clients)

		if v, clients, err = cl.killAndWatch(ctx, killOwnerNode); err != nil {
			return err
		}
		s.Node = describeNodeDeath(v, clients)

		r := Result{Victim: "backend and owner node"}
		if err := cl.run(ctx, &r); err != nil {
			return err
		}
		s.addTotals(cl, r)
		if err := errors.Join(print(s), Report{Results: []Result{r}}.Err()); err != nil || !o.Keep {
			return err
		}
		return cl.keepRunning(ctx)
	}))
}

// watchedClient holds a client's state before and after a kill, and the seconds until it has reconnected and got a reply (0 if never).
type watchedClient struct {
	before, after         client
	reconnected, answered float64
}

func (cl *cluster) killAndWatch(ctx context.Context, role string) (victim, []*watchedClient, error) {
	v, err := cl.findVictim(ctx, role)
	if err != nil {
		return v, nil, err
	}

	watched := map[*client]*watchedClient{}
	cl.eachClient(func(c *client) { watched[c] = &watchedClient{before: *c} })
	watching, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		select {
		case <-v.Done():
		case <-watching.Done():
		}
		// The victim may still have answered earlier messages, so only a reply to one that is sent after its death shows a recovery.
		cl.eachClient(func(c *client) { watched[c].before.Sent = c.Sent })

		look := func(c *client) {
			w := watched[c]
			seconds := time.Since(cl.killedAt).Seconds()
			w.after = *c
			if c.node != w.before.node {
				w.reconnected = cmp.Or(w.reconnected, seconds)
			}
			if c.answered > w.before.Sent {
				w.answered = cmp.Or(w.answered, seconds)
			}
		}
		repeat(watching, 5*time.Millisecond, func() { cl.eachClient(look) })
		cl.eachClient(look)
	}()

	err = cl.kill(ctx, role)
	stop()
	<-done
	return v, slices.Collect(maps.Values(watched)), err
}

// roomsOf returns, for each room of the victim's backends, the client that was the first to get a reply after the kill, or any of the
// room's clients if none has got one.
func roomsOf(v victim, clients []*watchedClient) map[string]*watchedClient {
	rooms := map[string]*watchedClient{}
	for _, c := range clients {
		if !slices.Contains(v.backends, c.before.latest.Backend) {
			continue
		}
		first := rooms[c.before.room]
		hasAnswer := first != nil && first.answered != 0
		if !hasAnswer || 0 < c.answered && c.answered < first.answered {
			rooms[c.before.room] = c
		}
	}
	return rooms
}

func (s *demoReport) addBackendDeath(v victim, clients []*watchedClient) {
	rooms := roomsOf(v, clients)
	for _, room := range slices.Sorted(maps.Keys(rooms)) {
		c := rooms[room]
		s.Moved = append(s.Moved, movedRoom{room, c.after.latest.Backend, c.answered})
		s.Recovery = max(s.Recovery, c.answered)
		s.Unrecovered += count(c.answered == 0)
	}
}

func describeNodeDeath(v victim, clients []*watchedClient) nodeDeath {
	d := nodeDeath{Name: v.node.name}
	for _, c := range clients {
		if c.before.node == v.node {
			d.Clients++
			d.Reconnects += count(c.reconnected > 0)
			d.Unanswered += count(c.answered == 0)
			d.Reconnected = max(d.Reconnected, c.reconnected)
			d.Answered = max(d.Answered, c.answered)
		}
	}

	for _, c := range roomsOf(v, clients) {
		d.Rooms++
		d.Silent += count(c.answered == 0)
		d.Strays += count(c.after.latest.Backend != c.before.latest.Backend)
		d.Resumed = max(d.Resumed, c.answered)
	}
	return d
}

func (s *demoReport) addTotals(cl *cluster, r Result) {
	cl.eachClient(func(c *client) {
		s.Connected += count(c.connects > c.Disconnects)
		s.Misrouted += c.strayReplies
	})

	s.Sent = r.Sent
	s.Lost = r.Unanswered + r.RepliesLost
	s.Answered = s.Sent - s.Lost
	s.Duplicated = r.RepliesRepeated
	s.OutOfOrder = r.RepliesOutOfOrder - s.Misrouted
	s.Gaps = r.Gaps
	s.Disconnects = r.UnexpectedDisconnects
	s.LongestGap = max(r.PauseMaxMillis, r.OtherWaitMillis) / 1000
	s.Seconds = time.Since(cl.start).Seconds()
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
