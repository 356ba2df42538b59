package wire

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
)

func TestAttemptTravelsAsTheLastHeldRoom(t *testing.T) {
	if got := hex.EncodeToString(AppendHolds(nil, WithAttempt(nil, 7))); !strings.HasSuffix(got, "ffffffffffffffff0000000000000007") {
		t.Errorf("attempt 7 is encoded as %s", got)
	}
	for _, held := range [][]Held{nil, {{1, MakeEpoch(1, 2)}}, {{attemptRoom, MakeEpoch(1, 2)}}} {
		for _, attempt := range []Gen{0, 7} {
			if rooms, got := CutAttempt(WithAttempt(held, attempt)); !slices.Equal(rooms, held) || got != attempt {
				t.Errorf("%v and attempt %d come back as %v and %d", held, attempt, rooms, got)
			}
		}
	}
}
