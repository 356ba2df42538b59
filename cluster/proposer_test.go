package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

func sampleProposals() []*proposal {
	once := newProposal(&placement.RemoveKey{ID: "k"}, &placement.MarkGone{Backend: 6, Gen: 7})
	once.Request = placement.Request{Lease: 3, Counter: 21}
	return []*proposal{
		{Kind: proposeCreate, App: app, Room: 8, Region: "eu", Avoid: 6},
		once,
		{Kind: proposeBarrier},
	}
}

func sampleResponses() []response {
	return []response{
		{Status: statusDone, Index: 9, Backend: 6, Epoch: 7},
		{Status: statusRejected, Index: 9, Reason: "no"},
		{Status: statusExpired, Index: 9, Results: []placement.Result{{Outcome: placement.Stale, Epoch: 1, Backend: 2, Gen: 3, Node: 4, Known: true}}},
	}
}

// Nodes of different versions must agree on this encoding.
func TestBatchGolden(t *testing.T) {
	proposals, noApp := sampleProposals(), strings.Repeat("00", 32)
	proposals[1].decoded = nil
	checkGolden(t, proposals, codeProposal, "03"+
		"01"+hex.EncodeToString(app[:])+"0802657506000000"+
		"03"+noApp+"000000170500000300016b1100000c0000000000000006000000070315"+
		"04"+noApp+"000000000000")
	refused := []*proposal{{Kind: proposeCreate, Room: 8, RefusedBy: []wire.BackendID{6, 7}}}
	checkGolden(t, refused, codeProposal, "01"+"21020607"+noApp+"080000000000")
	checkGolden(t, sampleResponses(), codeResponse, "03"+"010906070000"+"06090000026e6f00"+
		"050900000001"+"020000000000000001000000000000000200000003000000000000000401")
}

func checkGolden[T any](t *testing.T, items []T, code func(*codec, *T), want string) {
	t.Helper()
	body := encodeBatch(items, code)
	if got := hex.EncodeToString(body); got != want {
		t.Errorf("encoded %s, want %s", got, want)
	}
	if got, ok := decodeBatch(body, code); !ok || !reflect.DeepEqual(got, items) {
		t.Errorf("decoded %+v, want %+v", got, items)
	}
	for n := range body {
		if _, ok := decodeBatch(body[:n], code); ok {
			t.Errorf("accepted the first %d of %d bytes", n, len(body))
		}
	}
}

// forwardTo passes a batch to the leader n, as if another node had forwarded it.
func forwardTo(n *testNode, batch ...*proposal) ([]response, error) {
	body, err := n.leader.handlePropose(n.t.Context(), hostilePeer, encodeBatch(batch, codeProposal))
	responses, _ := decodeBatch(body, codeResponse)
	return responses, err
}

// rejectionReason forwards p to the leader n. It returns the reason for the rejection, or "" if n accepts p.
func rejectionReason(t *testing.T, n *testNode, p *proposal) string {
	t.Helper()
	responses, err := forwardTo(n, p)
	if err != nil || (responses[0].Status == statusRejected) != (responses[0].Reason != "") {
		t.Fatalf("%+v, %v", responses, err)
	}
	return responses[0].Reason
}

func TestLeaderRejectsInvalidProposals(t *testing.T) {
	n := startNode(t, Config{})
	one := newProposal(&placement.RemoveKey{ID: "k"}).Commands
	for name, p := range map[string]*proposal{
		"form":                   newProposal(&placement.Form{Generation: 1}),
		"recover":                newProposal(&placement.Recover{Generation: 1}),
		"nested request":         newProposal(&placement.Request{Lease: 1, Counter: 1}),
		"unknown command":        {Kind: proposeCommands, Commands: []byte{250, 0, 0, 0}},
		"pinned key":             newProposal(&placement.BindNode{NodeID: "n3", Key: hostilePeer.KeyHash}),
		"no command":             newProposal(),
		"barrier with a command": {Kind: proposeBarrier, Commands: one},
		"unknown kind":           {Kind: 9},
		"long region":            {Kind: proposeCreate, App: app, Region: strings.Repeat("x", placement.MaxRegion+1)},
		"many refusals":          {Kind: proposeCreate, App: app, RefusedBy: make([]wire.BackendID, placement.MaxRefusedBy+1)},
		"too long":               {Kind: proposeCommands, Commands: bytes.Repeat(one, maxCommandBytes/len(one)+1)},
	} {
		if rejectionReason(t, n, p) == "" {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := forwardTo(n, slices.Repeat(sampleProposals(), 1000)...); err == nil {
		t.Error("oversized batch: accepted")
	}
}

func TestOthersInABatchAreNotRefused(t *testing.T) {
	n := startNode(t, Config{})
	unknown := &proposal{Kind: proposeCommands, Commands: []byte{200, 0, 0, 0}}
	valid := newProposal(&placement.RemoveKey{ID: "k"})
	got, err := forwardTo(n, valid, unknown, valid)
	if err != nil || got[0].Status != statusDone || got[1].Status != statusRejected || got[2].Status != statusDone {
		t.Errorf("%+v, %v", got, err)
	}
}

// No input may crash a decoder. Every proposal that the leader accepts must yield an entry that the table can apply.
func FuzzProposal(f *testing.F) {
	f.Add(encodeBatch(sampleProposals(), codeProposal))
	f.Add(encodeBatch(sampleResponses(), codeResponse))
	f.Fuzz(func(t *testing.T, body []byte) {
		decodeBatch(body, codeResponse)
		proposals, _ := decodeBatch(body, codeProposal)
		l := &Leader{table: placement.New()}
		for _, p := range proposals {
			if l.validateForwarded(hostilePeer, p) != nil || l.checkLimits(p) != nil {
				continue
			}
			var b batch
			var resp response
			b.add(&resp, p.Request, len(p.Commands), p.decoded...)
			results, err := l.table.Apply(l.table.Index()+1, b.entries[0].data, nil)
			if err != nil {
				t.Fatal(err)
			}
			if b.fillResponses(results); !resp.matches(p) {
				t.Fatalf("response %+v does not match %+v", resp, p)
			}
		}
	})
}

func TestRequestsHaveEntriesOfTheirOwn(t *testing.T) {
	plain, lease := newProposal(&placement.Drain{}), newProposal(&placement.OpenLease{NodeID: "n1"})
	proposals := []*proposal{sampleProposals()[1], lease, plain, plain, lease}
	responses := make([]response, len(proposals))
	var b batch
	for i, p := range proposals {
		b.add(&responses[i], p.Request, len(p.Commands), p.decoded...)
	}
	if len(b.entries) != 3 {
		t.Fatalf("got %d entries, want one for the request and one per lease", len(b.entries))
	}
	var results []placement.Result
	for _, e := range b.entries {
		cmds, err := placement.DecodeEntry(e.data)
		if err != nil {
			t.Fatal(err)
		}
		for _, cmd := range cmds {
			results = append(results, placement.Result{Outcome: placement.Done, Gen: wire.Gen(cmd.Kind())})
		}
	}
	b.fillResponses(results)
	belongs := func(r placement.Result, cmd placement.Command) bool { return r.Gen == wire.Gen(cmd.Kind()) }
	for i, p := range proposals {
		if !slices.EqualFunc(responses[i].Results, p.decoded, belongs) {
			t.Errorf("proposal %d has the results %+v", i, responses[i].Results)
		}
	}
}

// Proposals that queue up during a flush are batched together. A proposal is withdrawn if its context ends while it is
// queued.
func TestWithdrawnProposalIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var flushed [][]response
		b := &batcher{eagerFlushes: 1, maxBytes: 2 * proposalOverhead, flush: func(batch []*proposal) awaitResponses {
			var out []response
			for _, p := range batch {
				out = append(out, response{Index: uint64(p.Room)})
			}
			flushed = append(flushed, out)
			return func() ([]response, error) {
				time.Sleep(time.Second)
				return out, nil
			}
		}}
		var callers sync.WaitGroup
		for i, timeout := range []time.Duration{time.Millisecond, time.Hour, time.Millisecond, time.Hour, time.Hour} {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				got, err := b.submit(ctx, &proposal{Room: wire.RoomID(i)})
				if errors.Is(err, errWithdrawn) != (i == 2) || err == nil && got[0].Index != uint64(i) {
					t.Errorf("caller %d got %+v, %v", i, got, err)
				}
			})
			synctest.Wait()
		}
		callers.Wait()
		if want := [][]response{{{Index: 0}}, {{Index: 1}, {Index: 3}}, {{Index: 4}}}; !reflect.DeepEqual(flushed, want) {
			t.Errorf("flushed %+v, want %+v", flushed, want)
		}
	})
}

// Slow flushes overlap. Behind a stalled one, proposals stay in the queue.
func TestFlushesOverlapUntilOneStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var flushes atomic.Int64
		release := make(chan struct{})
		b := &batcher{eagerFlushes: 1, maxBytes: maxBatchBytes, flush: func(batch []*proposal) awaitResponses {
			flushes.Add(1)
			return func() ([]response, error) {
				<-release
				return make([]response, len(batch)), nil
			}
		}}
		var callers sync.WaitGroup
		for range 2 * stalledFlush / time.Millisecond {
			callers.Go(func() { _, _ = b.submit(t.Context(), &proposal{}) })
			time.Sleep(time.Millisecond)
		}
		if got, want := flushes.Load(), int64(stalledFlush/flushInterval); got != want {
			t.Errorf("%d flushes are running, want %d", got, want)
		}
		close(release)
		callers.Wait()
	})
}

// The table remembers only the most recent request counters. A new request must wait if its counter would displace a request
// that is still in flight.
func TestWindowKeepsCountersNear(t *testing.T) {
	var w requestWindow
	ctx := t.Context()
	first, err := w.acquire(ctx)
	if err != nil || first != 1 {
		t.Fatal(first, err)
	}
	for i := range windowSize - 1 {
		c, err := w.acquire(ctx)
		if err != nil || c != uint64(i)+2 {
			t.Fatal(c, err)
		}
		w.release(c)
	}
	next := make(chan uint64)
	go func() {
		c, _ := w.acquire(ctx)
		next <- c
	}()
	select {
	case c := <-next:
		t.Fatalf("counter %d while 1 is under way", c)
	default:
	}
	w.release(first)
	if c := <-next; c != windowSize+1 {
		t.Fatalf("counter %d", c)
	}
	if windowSize >= placement.MaxRequests {
		t.Error("the table remembers fewer")
	}
}
