package wire

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
)

func TestExtrasTravelAsTheLastHeldRooms(t *testing.T) {
	const want = "fffffffffffffffd00000000000000c8" + "fffffffffffffffe00000000f0000009" + "ffffffffffffffff0000000000000007"
	if got := hex.EncodeToString(AppendHolds(nil, WithExtras(nil, Extras{Store: 0xf0000009, Attempt: 7, GraceMs: 200}))); !strings.HasSuffix(got, want) {
		t.Errorf("the extras are encoded as %s", got)
	}
	for _, held := range [][]Held{nil, {{1, MakeEpoch(1, 2)}}, {{attemptRoom, MakeEpoch(1, 2)}}, {{storeRoom, MakeEpoch(1, 2)}}} {
		for _, n := range [][3]uint32{{}, {0, 7, 0}, {9, 0, 0}, {9, 7, 0}, {0, 0, 200}, {0, 7, 200}, {9, 7, 200}} {
			extras := Extras{Store: StoreID(n[0]), Attempt: Gen(n[1]), GraceMs: n[2]}
			if rooms, got := CutExtras(WithExtras(held, extras)); !slices.Equal(rooms, held) || got != extras {
				t.Errorf("%v and %v come back as %v and %v", held, extras, rooms, got)
			}
		}
	}
}
