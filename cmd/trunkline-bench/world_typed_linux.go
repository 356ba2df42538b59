package main

import (
	"context"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/world"
)

// measureTypedMatch measures matches of a typed game whose lobby and PostgreSQL are in fra, for players in fra and then in syd. Typed
// rooms exist only in JavaScript, so it reports nothing for Go.
func (s *stage) measureTypedMatch(ctx context.Context) error {
	if s.sdk != world.JavaScript {
		return nil
	}

	app, err := s.NewApp(ctx)
	if err != nil {
		return err
	}
	app.Store, err = s.Postgres(ctx)
	if err != nil {
		return err
	}
	for _, r := range s.Regions() {
		backend, err := app.StartBackend(ctx, r, world.TypedRooms)
		if err != nil {
			return err
		}
		defer backend.Kill()
	}
	chans.Sleep(ctx, world.SettleTime)

	for _, r := range []*world.Region{s.FRA, s.SYD} { // the first players open the lobby
		played, err := app.PlayTyped(ctx, r, int(s.flags.Tries))
		if err != nil {
			return err
		}
		s.reportTypedMatches(r, played)
	}
	return nil
}

func (s *stage) reportTypedMatches(r *world.Region, played world.TypedMatches) {
	const table = "a typed match, with its lobby and its store in fra"
	local := 0
	for _, backend := range played.Backends {
		if backend == r.Name {
			local++
		}
	}

	column := "players in " + r.Name
	s.report(table, "moves that run in the players' region, %", column, 100*float64(local)/float64(len(played.Backends)))
	s.report(table, "time until the match starts, ms", column, quantileMillis(played.Starts, 0.5))
	s.report(table, "time until the opponent sees a move, ms", column, quantileMillis(played.Seen, 0.5))
	s.report(table, "time until the call returns, ms", column, quantileMillis(played.Returns, 0.5))
}
