//go:build e2e

package faults

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// entry is one operation and its result.
type entry struct {
	kind    kind
	room    wire.RoomID
	expect  wire.Epoch // the expected epoch; for place, the highest epoch acknowledged before the call
	outcome outcome
	epoch   wire.Epoch // the resulting epoch; 0 if a lookup found no row

	client    int
	call, ret time.Duration // start and end, measured from the start of the history
}

type kind uint8

const (
	create  kind = iota // adds a firm row with a new ID
	place               // returns the room's row, first assigning a backend if necessary
	confirm             // confirms a pending or tentative row
	remove              // deletes a row that is pending, tentative or without a backend
	release             // deletes a row regardless of its status
	move                // reassigns a room that has lost its backend, if the epoch matches
	lookup              // reads the row from the final table
)

var kinds = [...]string{"create", "place", "firm", "remove", "release", "move", "look"}

type outcome uint8

const (
	done     outcome = iota
	stale            // rejected because the row has changed
	noEffect         // failed and was not applied
	unknown          // failed, but may have been applied
)

func outcomeOf(err error) outcome {
	switch {
	case err == nil:
		return done
	case errors.Is(err, placement.ErrUnknown):
		return unknown
	case errors.Is(err, placement.ErrStale):
		return stale
	default:
		return noEffect
	}
}

func (e *entry) String() string {
	text := fmt.Sprintf("%s %s", kinds[e.kind], e.room)
	if e.expect != 0 {
		text += fmt.Sprintf(" of %d", e.expect)
	}
	return fmt.Sprintf("%s: %s %d", text, [...]string{"done", "stale", "nothing", "unknown"}[e.outcome], e.epoch)
}

// history records the operations of a workload.
type history struct {
	began time.Time

	mu              sync.Mutex
	entries         []entry
	unknownCreates  int // number of creates with an unknown outcome; each may have added a row
	highest         wire.Epoch
	uncheckedPlaces []entry // place operations that the model does not check
	failures        []string
}

func newHistory() *history { return &history{began: time.Now()} }

func (h *history) now() time.Duration { return time.Since(h.began) }

// add records a completed operation. It omits failed operations that should have had no effect. If such an operation did
// change the table, the model rejects the unexplained change.
func (h *history) add(e entry, err error) {
	e.ret, e.outcome = h.now(), outcomeOf(err)
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case e.kind == create && e.outcome == unknown:
		h.unknownCreates++
	case e.kind == create && e.outcome == stale: // every attempt conflicted, so no row was added
	case e.kind == place && (e.outcome == noEffect || e.outcome == stale || e.outcome == done && e.epoch <= e.expect):
		// These results need not be linearizable. Either the node read its possibly stale local table, or it gave up after
		// the assigned backend left.
		h.uncheckedPlaces = append(h.uncheckedPlaces, e)
	case e.outcome == noEffect, e.kind == move && e.outcome == stale:
		// Skip operations that reveal nothing about the row. A move can be stale just because the backend is still live.
	default:
		h.highest = max(h.highest, e.epoch)
		h.entries = append(h.entries, e)
	}
}

func (h *history) highestEpoch() wire.Epoch {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.highest
}

func (h *history) fail(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures = append(h.failures, fmt.Sprintf(format, args...))
}

// ackCount returns the number of acknowledged create and place operations.
func (h *history) ackCount() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := 0
	for i := range h.entries {
		if h.entries[i].outcome == done && h.entries[i].kind <= place {
			n++
		}
	}
	return n
}

// check verifies that the history is linearizable and consistent with the final table. rows maps each room in the final
// table to its epoch.
func (h *history) check(t *testing.T, rows map[wire.RoomID]wire.Epoch) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, text := range h.failures {
		t.Error(text)
	}
	requested := map[wire.RoomID]bool{}
	var counts [len(kinds)][unknown + 1]int
	for i := range h.entries {
		requested[h.entries[i].room] = true
		counts[h.entries[i].kind][h.entries[i].outcome]++
	}
	for _, e := range h.uncheckedPlaces { // a failed place operation may have left a row without a backend
		requested[e.room] = true
	}
	unrequested := 0
	for room := range rows {
		if !requested[room] {
			unrequested++
		}
	}
	if unrequested > h.unknownCreates {
		t.Errorf("%d rows were never requested, but only %d creates have an unknown outcome", unrequested, h.unknownCreates)
	}
	t.Logf("%d entries of %d rooms; creates done %d unknown %d; places %d, %d; firm %d, %d, stale %d; "+
		"removed %d, %d, stale %d; moved %d, %d",
		len(h.entries), len(requested), counts[create][done], h.unknownCreates, counts[place][done], counts[place][unknown],
		counts[confirm][done], counts[confirm][unknown], counts[confirm][stale],
		counts[remove][done]+counts[release][done], counts[remove][unknown]+counts[release][unknown],
		counts[remove][stale]+counts[release][stale],
		counts[move][done], counts[move][unknown])
	h.checkEpochs(t)
	all := slices.Clone(h.entries)
	at := h.now()
	for room := range requested {
		all = append(all, entry{kind: lookup, room: room, epoch: rows[room], call: at, ret: at})
	}
	checkModel(t, append(all, h.inferredAssignments(t, all)...))
}

// inferredAssignments returns entries for assignments that place operations made but never reported. If the assigned backend
// has already left, the node retries and returns only the final epoch. Other operations may still observe the intermediate
// epoch, so the model needs an entry for it.
func (h *history) inferredAssignments(t *testing.T, all []entry) (found []entry) {
	type key struct {
		room  wire.RoomID
		epoch wire.Epoch
	}
	reported := map[key]bool{}
	for _, e := range all {
		if e.outcome == done && e.kind != lookup {
			reported[key{e.room, e.epoch}] = true
		}
	}
	places := map[wire.RoomID][]entry{}
	for _, e := range append(slices.Clone(h.uncheckedPlaces), h.entries...) {
		if e.kind == place {
			places[e.room] = append(places[e.room], e)
		}
	}
	for _, e := range all {
		k := key{e.room, e.expect}
		if e.kind == lookup {
			k.epoch = e.epoch
		}
		if e.outcome != done || e.kind == place || k.epoch == 0 || reported[k] {
			continue
		}
		reported[k] = true
		if slices.ContainsFunc(all, func(m entry) bool {
			return m.kind == move && m.outcome == unknown && m.room == k.room && m.expect < k.epoch && m.call < e.ret
		}) {
			continue // a move with an unknown outcome may have assigned this epoch
		}
		assigned := entry{kind: place, room: k.room, epoch: k.epoch, call: math.MaxInt64, client: 99}
		for _, p := range places[k.room] {
			if p.expect < k.epoch && p.call < e.ret && (p.outcome != done || p.epoch > k.epoch) {
				assigned.call = min(assigned.call, p.call)
				assigned.ret = max(assigned.ret, p.ret, e.ret)
			}
		}
		if assigned.call == math.MaxInt64 {
			t.Errorf("room %s has epoch %d, which no request explains", k.room, k.epoch)
			continue
		}
		found = append(found, assigned)
	}
	return found
}

// checkEpochs checks that each new epoch exceeds all epochs acknowledged before its request.
func (h *history) checkEpochs(t *testing.T) {
	assigned := slices.Clone(h.entries)
	assigned = slices.DeleteFunc(assigned, func(e entry) bool { return e.outcome != done || e.kind != create && e.kind != move })
	byReturn := slices.Clone(assigned)
	slices.SortFunc(byReturn, func(a, b entry) int { return int(a.ret - b.ret) })
	slices.SortFunc(assigned, func(a, b entry) int { return int(a.call - b.call) })
	var highest wire.Epoch
	i := 0
	for _, e := range assigned {
		for ; i < len(byReturn) && byReturn[i].ret < e.call; i++ {
			highest = max(highest, byReturn[i].epoch)
		}
		if e.epoch <= highest {
			t.Errorf("epoch %d was assigned after epoch %d", e.epoch, highest)
			return
		}
	}
}

// checkModel checks that the entries are linearizable. The test also fails if the checker times out.
func checkModel(t *testing.T, entries []entry) {
	t.Helper()
	var ops []porcupine.Operation
	for i := range entries {
		e := entries[i]
		op := porcupine.Operation{ClientId: e.client, Input: e, Output: e, Call: int64(e.call), Return: int64(e.ret)}
		if e.outcome == unknown {
			op.Return = math.MaxInt64
		}
		ops = append(ops, op)
	}
	for _, of := range partitionByRoom(ops) {
		result := porcupine.CheckOperationsTimeout(roomModel.ToModel(), of, 30*time.Second)
		if result == porcupine.Ok {
			continue
		}
		t.Errorf("room %s: %s:", of[0].Input.(entry).room, result)
		slices.SortFunc(of, func(a, b porcupine.Operation) int { return int(a.Call/1000 - b.Call/1000) })
		for i := range of {
			e := of[i].Input.(entry)
			t.Logf("  %12v to %12v: %v", e.call, e.ret, &e)
		}
		return
	}
}
