package owner

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// onePeer is a Remote whose only peer has the lease 2.
type onePeer struct{ Remote }

func (onePeer) IsPeer(node wire.LeaseID) bool { return node == 2 }

func TestWhichTentativeRowsExpire(t *testing.T) {
	const ttl = time.Hour
	for name, c := range map[string]struct {
		row   room.Row
		after time.Duration
		want  int
	}{
		"an old one":    {room.Row{Tentative: true, Node: 1}, 2 * ttl, 1},
		"a recent one":  {room.Row{Tentative: true, Node: 1}, ttl / 2, 0},
		"a firm one":    {room.Row{Node: 1}, 2 * ttl, 0},
		"one of a peer": {room.Row{Tentative: true, Node: 2}, 2 * ttl, 0},
	} {
		k := rowKeeper{env: &env.Env{Config: env.Config{TentativeTTL: ttl}}, deps: &Deps{Remote: onePeer{}}, tentative: map[room.Key]time.Time{}}
		k.ExpireIfTentative(room.Key{ID: 7}, c.row)
		now := time.Now().Add(c.after)
		first := k.takeExpired(now)
		second := k.takeExpired(now)
		if len(first) != c.want || len(second) != 0 {
			t.Errorf("%s: %d rows expire and then %d, want %d and 0", name, len(first), len(second), c.want)
		}
	}
}
