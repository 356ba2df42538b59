package placement

import (
	"cmp"
	"slices"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// MaxRequests is the number of requests that the table remembers per lease. Retrying an older request yields Stale, even
	// if that request was applied.
	MaxRequests = 128

	// maxResultBytes is the maximum total size of the encoded results remembered per lease. If results are large, the table
	// remembers fewer than MaxRequests requests.
	maxResultBytes = 128 << 10
)

// Request is a command that heads a group of commands and ensures that the group is applied at most once, so that a proposer can retry
// after a lost response. The group extends to the next Request or to the end of the entry. If the Request is a duplicate, its result has
// Known set and its commands return their original results.
//
// The outcome is Stale if the lease has ended or the counter is too old. The group's commands are then Stale too, although
// they may have been applied earlier.
//
// Duplicates are detected by lease and counter, regardless of the commands. To retry after an outcome such as Again, a
// proposer must therefore use a new counter.
type Request struct {
	Lease   wire.LeaseID
	Counter uint64 // starts at 1 and increases with each request
}

func (*Request) Kind() Kind { return KindRequest }

func (q *Request) layout(c *codec) { c.lease(&q.Lease).u64(&q.Counter) }

// requestGroup tracks the current Request while the table applies the commands that follow it: whether their results are being recorded
// or replayed, and which are left to replay.
type requestGroup struct {
	mode      groupMode
	request   Request
	epoch     wire.Epoch // epoch of the entry that first applied the request
	remaining []byte     // encoded results that have yet to be replayed
}

type groupMode uint8

const (
	ungrouped groupMode = iota
	recording           // commands are applied and their results remembered
	replaying           // commands return remembered results, or Stale
)

func (q *Request) apply(c *tableState, index uint64) Result {
	// Begin with a replay that has no results, so that the group's commands are not applied if the request is refused or stale.
	c.group = requestGroup{mode: replaying, request: *q}
	switch {
	case q.Counter == 0:
		return Result{Outcome: Refused}
	case c.leaseIndex(q.Lease) < 0:
		return Result{Outcome: Stale}
	}

	if known := c.requests[q.Lease]; known != nil {
		at, found := known.find(q.Counter)
		switch {
		case found:
			c.group.epoch = known.list[at].epoch
			c.group.remaining = known.list[at].results
			return Result{Outcome: Done, Known: true}
		case q.Counter <= known.maxEvicted, at == 0 && len(known.list) >= MaxRequests:
			return Result{Outcome: Stale}
		}
	}

	c.group.mode = recording
	c.group.epoch = wire.MakeEpoch(c.cluster.Generation, index)
	c.results = c.results[:0]
	return Result{Outcome: Done}
}

func (g *requestGroup) nextResult() Result {
	r := codec{b: g.remaining}
	if len(r.b) == 0 {
		return Result{Outcome: Stale}
	}
	result := r.readResult(g.epoch)
	g.remaining = r.b
	return result
}

// requestLog remembers the recent requests made under one lease, so that a retry returns the original results.
type requestLog struct {
	list       []appliedRequest // sorted by counter
	bytes      int              // total size of the results
	maxEvicted uint64           // highest evicted counter, or 0
}

// appliedRequest holds the encoded results of a request. It is immutable, because snapshots share the results slice.
type appliedRequest struct {
	counter uint64
	epoch   wire.Epoch
	results []byte
}

func (q *requestLog) find(counter uint64) (int, bool) {
	return slices.BinarySearchFunc(q.list, counter, func(m appliedRequest, c uint64) int { return cmp.Compare(m.counter, c) })
}

// add stores a request. While the log exceeds MaxRequests or maxResultBytes, add evicts the request with the lowest counter.
func (q *requestLog) add(m appliedRequest) {
	at, _ := q.find(m.counter)
	q.list = slices.Insert(q.list, at, m)
	q.bytes += len(m.results)
	over := 0
	for len(q.list)-over > MaxRequests || q.bytes > maxResultBytes {
		q.bytes -= len(q.list[over].results)
		q.maxEvicted = q.list[over].counter
		over++
	}
	q.list = slices.Delete(q.list, 0, over)
}

// These constants lay out the first byte of an encoded Result: the outcome in its low bits, and flags for the other fields. The flagged
// fields follow as u64 backend, u32 gen and u64 node. The epoch is stored only once, in appliedRequest.epoch.
const (
	resultOutcome = 0x0f
	resultEpoch   = 0x10
	resultBackend = 0x20 // the backend ID is followed by its Gen
	resultNode    = 0x40
	resultKnown   = 0x80
)

func appendResult(dst []byte, r Result) []byte {
	at := len(dst)
	dst = append(dst, byte(r.Outcome))
	if r.Epoch != 0 {
		dst[at] |= resultEpoch
	}
	if r.Backend != 0 || r.Gen != 0 {
		dst[at] |= resultBackend
		dst = appendTo(dst).backend(&r.Backend).gen(&r.Gen).b
	}
	if r.Node != 0 {
		dst[at] |= resultNode
		dst = appendTo(dst).lease(&r.Node).b
	}
	if r.Known {
		dst[at] |= resultKnown
	}
	return dst
}

func (c *codec) readResult(epoch wire.Epoch) Result {
	var marks uint8
	c.u8(&marks, 0xff)
	out := Result{Outcome: Outcome(marks & resultOutcome), Known: marks&resultKnown != 0}
	if out.Outcome < Done || out.Outcome > Denied {
		c.fail()
		return Result{}
	}

	if marks&resultEpoch != 0 {
		out.Epoch = epoch
	}
	if marks&resultBackend != 0 {
		c.backend(&out.Backend).gen(&out.Gen)
	}
	if marks&resultNode != 0 {
		c.lease(&out.Node)
	}
	return out
}
