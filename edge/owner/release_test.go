package owner

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/edge/internal/env"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// tablePlacer is a Placer that has a table, and takes no proposals.
type tablePlacer struct {
	env.Placer
	table *placement.Table
}

func (p tablePlacer) Table() *placement.Table { return p.table }
func (tablePlacer) LeaseID() wire.LeaseID     { return 1 }

// connOfLiveBackend returns the connection of a backend that is in the table, and has every room in epoch 1.
func connOfLiveBackend(t *testing.T) *backendConn {
	table := placement.New()
	apply := func(c placement.Command) placement.Result {
		results, err := table.Apply(table.Index()+1, placement.AppendEntry(nil, c), nil)
		if err != nil {
			t.Fatal(err)
		}
		return results[0]
	}
	apply(&placement.Form{Generation: 1})
	node := apply(&placement.OpenLease{NodeID: "n1"}).Node
	id := apply(&placement.Register{App: wire.AppID{1}, BackendName: "a", Node: node}).Backend
	entry, _ := table.Backend(id)
	e := env.New(env.Config{}, tablePlacer{table: table}, slog.New(slog.DiscardHandler))
	return &backendConn{
		TunnelID: TunnelID{id, entry.Gen}, process: ProcessOf(&entry), env: e,
		rowOf: func(room.Key) room.Row { return room.Row{Backend: id, Epoch: 1} },
	}
}

func TestReleaseIsRepeatedWhileItCanStillCommit(t *testing.T) {
	timeout := errors.New("timeout")
	for name, c := range map[string]struct {
		results []error // of the proposals that must be made; the last one is returned
		change  func(*backendConn)
	}{
		"committed":         {results: []error{nil}},
		"stale":             {results: []error{placement.ErrStale}},
		"failed twice":      {results: []error{timeout, timeout, nil}},
		"a newer tunnel":    {[]error{timeout}, func(c *backendConn) { c.Gen-- }},
		"a backend is gone": {[]error{timeout}, func(c *backendConn) { c.env.Table = placement.New() }},
		"a removed row":     {[]error{timeout}, func(c *backendConn) { c.rowOf = func(room.Key) room.Row { return room.Row{} } }},
	} {
		synctest.Test(t, func(t *testing.T) {
			rl := releaser{conn: connOfLiveBackend(t)}
			if c.change != nil {
				c.change(rl.conn)
			}
			proposals := 0
			err := rl.settle(t.Context(), 7, 1, func() error {
				proposals++
				if proposals > len(c.results) {
					return nil
				}
				return c.results[proposals-1]
			})
			if proposals != len(c.results) || !errors.Is(err, c.results[len(c.results)-1]) {
				t.Errorf("%s: %d proposals end with %v, want the results %v", name, proposals, err, c.results)
			}
		})
	}
}
