package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxSilence ends the silence of a node that has not returned. By default, the cluster removes such a node after a day.
const maxSilence = day

// A run is the time in which one process of a node has recorded.
type run struct {
	source
	start, end time.Time
	stopped    bool // the node has shut down, so no records are missing after end
}

// record returns the record with the given At, which stays the same if the clock is set back.
func (r run) record(at time.Time) record {
	e := r.source.encoder()
	e.number(nanosOf(r.start))
	e.number(nanosOf(r.end))
	if r.stopped {
		e.number(1)
	}
	return record{Kind: kindRun, At: nanosOf(at), Data: e.b}
}

// coverage tells for which times the file has each node's records.
type coverage struct {
	runs   []run
	silent []admin.Silence
	now    time.Time
}

// coverage returns the runs and silences that overlap a range. failed are the peers that did not respond just now.
func (r *Recorder) coverage(t tx, failed []Peer, from, to time.Time) coverage {
	now := r.cfg.Now()
	c := coverage{silent: []admin.Silence{}, now: now}
	live := map[string]bool{r.cfg.Node: true}
	for _, peer := range r.cfg.Peers() {
		live[peer.Node] = !slices.ContainsFunc(failed, func(p Peer) bool { return p.Node == peer.Node })
	}
	addSilence := func(node source, start, end time.Time) {
		if start.Before(end) && start.Before(to) && end.After(from) {
			c.silent = append(c.silent, admin.Silence{NodeID: node.node, Region: node.region, From: start.UTC(), To: end.UTC()})
		}
	}
	nextStart := map[string]time.Time{}
	for _, record := range slices.Backward(slices.Collect(t.records(wire.AppID{}, kindRun, 0, math.MaxUint64))) {
		d := decoder{b: record.Data}
		u := run{source: d.source(), start: timeOf(d.number()), end: timeOf(d.number())}
		u.stopped = d.more()
		next, restarted := nextStart[u.node]
		responds, hasLease := live[u.node]
		switch {
		case !restarted && responds:
			u.end = now
		case !restarted && hasLease:
			addSilence(u.source, u.end, now)
		case !u.stopped:
			addSilence(u.source, u.end, slices.MinFunc([]time.Time{cmp.Or(next, now), u.end.Add(maxSilence)}, time.Time.Compare))
		}
		if nextStart[u.node] = u.start; u.start.Before(to) && !u.end.Before(from) {
			c.runs = append(c.runs, u)
		}
	}
	for _, peer := range failed {
		if _, known := nextStart[peer.Node]; !known {
			addSilence(source{peer.Node, peer.Region}, from, now)
		}
	}
	slices.SortFunc(c.silent, func(a, b admin.Silence) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.NodeID, b.NodeID)) })
	return c
}

// covers reports whether the absence of records in a range means zero. A node with the label must have recorded during a part
// of the range, and no such node may have been silent for all of it.
func (c coverage) covers(by, label string, from, to time.Time) bool {
	matches := func(node source) bool { return node.label(by) == "" || node.label(by) == label }
	recorded := func(u run) bool { return matches(u.source) && u.start.Before(to) && !u.end.Before(from) }
	silent := func(s admin.Silence) bool {
		return matches(source{s.NodeID, s.Region}) && !s.From.After(from) && (!s.To.Before(to) || s.To.Equal(c.now))
	}
	return slices.ContainsFunc(c.runs, recorded) && !slices.ContainsFunc(c.silent, silent)
}
