//go:build e2e

package faults

import (
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/trunkline-edge/trunkline/wire"
)

// row is the model's state for one room.
type row struct {
	exists      bool
	unconfirmed bool       // whether the row is pending or tentative
	epoch       wire.Epoch // 0 if the epoch is unknown, in which case it is greater than last
	last        wire.Epoch // the highest known epoch
}

// withEpoch reports whether r could currently have the given epoch. If so, it returns a copy of r with that epoch.
func (r row) withEpoch(epoch wire.Epoch) (row, bool) {
	if !r.exists || r.epoch != epoch && (r.epoch != 0 || epoch <= r.last) {
		return r, false
	}
	r.epoch, r.last = epoch, epoch
	return r, true
}

func (r row) afterRemoval() row { return row{last: r.last} }

func (r row) afterAssignment(epoch wire.Epoch) row {
	return row{exists: true, unconfirmed: r.unconfirmed || !r.exists, epoch: epoch, last: max(r.last, epoch)}
}

// roomModel is the specification for the linearizability check. Each room's history is checked separately.
var roomModel = porcupine.NondeterministicModel{
	Partition: partitionByRoom,
	Init:      func() []any { return []any{row{}} },
	Step: func(state, input, _ any) []any {
		var next []any
		for _, r := range nextStates(state.(row), input.(entry)) {
			next = append(next, r)
		}
		return next
	},
}

func partitionByRoom(ops []porcupine.Operation) [][]porcupine.Operation {
	at := map[wire.RoomID]int{}
	var parts [][]porcupine.Operation
	for _, op := range ops {
		room := op.Input.(entry).room
		i, ok := at[room]
		if !ok {
			i = len(parts)
			at[room], parts = i, append(parts, nil)
		}
		parts[i] = append(parts[i], op)
	}
	return parts
}

// nextStates returns every state that r could be in after the operation e.
func nextStates(r row, e entry) []row {
	switch e.outcome {
	case stale:
		return statesAfterRejection(r, e)
	case unknown:
		e.outcome = done
		if e.kind == place || e.kind == move {
			return append(statesAfterAssignment(r, e, 0), r)
		}
		return append(nextStates(r, e), r)
	}
	known, matches := r.withEpoch(e.expect) // unused for place
	switch e.kind {
	case create:
		if !r.exists && r.last == 0 {
			created := r.afterAssignment(e.epoch)
			created.unconfirmed = false
			return []row{created}
		}
	case place:
		if current, ok := r.withEpoch(e.epoch); ok {
			return append(statesAfterAssignment(r, e, e.epoch), current)
		}
		return statesAfterAssignment(r, e, e.epoch)
	case move:
		return statesAfterAssignment(r, e, e.epoch)
	case confirm:
		if matches {
			known.unconfirmed = false
			return []row{known}
		}
	case remove, release:
		if !r.exists {
			return []row{r}
		}
		if matches { // the model does not track backends, so it also lets remove delete a confirmed row
			return []row{known.afterRemoval()}
		}
	case lookup:
		if e.epoch == 0 && !r.exists {
			return []row{r}
		}
		if current, ok := r.withEpoch(e.epoch); ok {
			return []row{current}
		}
	}
	return nil
}

// statesAfterAssignment returns every state that r could be in after e assigns the room to a backend. An epoch of 0 means
// that the new epoch is unknown.
func statesAfterAssignment(r row, e entry, epoch wire.Epoch) []row {
	if e.kind == move {
		known, matches := r.withEpoch(e.expect)
		if !matches {
			return nil
		}
		r = known
	}
	if epoch != 0 && epoch <= r.last || e.kind == place && r.epoch == 0 && r.exists && epoch == 0 {
		return nil
	}
	return []row{r.afterAssignment(epoch)}
}

// statesAfterRejection returns every state that r could be in, given that the cluster rejected e.
func statesAfterRejection(r row, e entry) []row {
	known, matches := r.withEpoch(e.expect)
	certain := matches && r.epoch == e.expect
	switch {
	case e.kind == confirm && !certain, e.kind == release && r.exists && !certain:
		return []row{r}
	case e.kind == remove && r.exists && (!matches || !known.unconfirmed || !certain):
		return []row{r}
	}
	return nil
}

func TestModelRejectsInvalidHistories(t *testing.T) {
	did := func(k kind, expect, epoch wire.Epoch) entry {
		return entry{kind: k, room: 7, expect: expect, epoch: epoch}
	}
	no := func(k kind, expect wire.Epoch, end outcome) entry {
		return entry{kind: k, room: 7, expect: expect, outcome: end}
	}
	saw := func(epoch wire.Epoch) entry { return did(lookup, 0, epoch) }
	made := did(create, 0, 10)
	for name, c := range map[string]struct {
		good    bool
		entries []entry // operations, which run one after another
	}{
		"made and there":            {true, []entry{made, saw(10)}},
		"made and lost":             {false, []entry{made, saw(0)}},
		"made with another epoch":   {false, []entry{made, saw(11)}},
		"removed":                   {true, []entry{made, did(remove, 10, 0), saw(0)}},
		"removed and back":          {false, []entry{made, did(remove, 10, 0), saw(12)}},
		"perhaps removed, there":    {true, []entry{made, no(remove, 10, unknown), saw(10)}},
		"perhaps removed, gone":     {true, []entry{made, no(remove, 10, unknown), saw(0)}},
		"not removed, soft":         {false, []entry{did(place, 0, 10), no(remove, 10, stale), saw(10)}},
		"not removed, created":      {true, []entry{made, no(remove, 10, stale), saw(10)}},
		"not removed, firm":         {true, []entry{did(place, 0, 10), did(confirm, 10, 0), no(remove, 10, stale), saw(10)}},
		"firm, though it is gone":   {false, []entry{made, did(release, 10, 0), did(confirm, 10, 0), saw(0)}},
		"moved":                     {true, []entry{made, did(move, 10, 12), saw(12)}},
		"moved from a wrong epoch":  {false, []entry{made, did(move, 9, 12), saw(12)}},
		"moved twice from one":      {false, []entry{made, did(move, 10, 12), did(move, 10, 13), saw(13)}},
		"perhaps moved":             {true, []entry{made, no(move, 10, unknown), saw(13)}},
		"moved back":                {false, []entry{made, did(place, 0, 9), saw(9)}},
		"perhaps placed, then seen": {true, []entry{no(place, 0, unknown), did(place, 0, 8), saw(8)}},
		"released with another":     {false, []entry{made, did(release, 9, 0), saw(0)}},
	} {
		var ops []porcupine.Operation
		for i, e := range c.entries {
			op := porcupine.Operation{Input: e, Output: e, Call: int64(2 * i), Return: int64(2*i + 1)}
			if e.outcome == unknown {
				op.Return = 1 << 60
			}
			ops = append(ops, op)
		}
		if porcupine.CheckOperations(roomModel.ToModel(), ops) != c.good {
			t.Errorf("%s: wrong verdict", name)
		}
	}
}
