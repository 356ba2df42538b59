package main

import (
	"context"
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/test/world"
)

const (
	joinTable   = "time until the first message in syd, ms"
	runningRoom = "running"
	// downloadRate is the bandwidth limit between the regions fra and syd during a download, in bits per second.
	downloadRate = 50e6
)

// startRunningRoom starts an app with one backend in a region, and joins a local player who keeps runningRoom open on that backend.
func (s *stage) startRunningRoom(ctx context.Context, r *world.Region) (*world.App, error) {
	app, _, err := s.startApp(ctx, r)
	if err != nil {
		return nil, err
	}
	_, err = app.Join(ctx, r, runningRoom)
	return app, err
}

// reportEntries reports the median time until a new player in syd gets a first message: once with a login and a join through the node in
// syd, and once with a direct connection to the backend's region.
func (s *stage) reportEntries(ctx context.Context, line string, app *world.App, backend *world.Region, room func() string) error {
	err := s.reportMedian(ctx, joinTable, line, throughNodes, func() (time.Duration, error) { return app.TimeEntry(ctx, s.SYD, room()) })
	if err != nil {
		return err
	}
	return s.reportDirectEntries(ctx, line, backend)
}

func (s *stage) reportDirectEntries(ctx context.Context, line string, server *world.Region) error {
	return s.reportMedian(ctx, joinTable, line, directly, func() (time.Duration, error) {
		began := time.Now()
		p, err := s.direct[server].Join(ctx, s.SYD)
		if err != nil {
			return 0, err
		}
		defer p.Leave()
		return time.Since(began), nil
	})
}

func (s *stage) measureFirstPlayer(ctx context.Context) error {
	const line = "the first player on the link to fra"
	app, err := s.startRunningRoom(ctx, s.FRA)
	if err != nil {
		return err
	}
	chans.Sleep(ctx, world.SettleTime)
	took, err := app.TimeEntry(ctx, s.SYD, runningRoom)
	if err != nil {
		return err
	}
	s.report(joinTable, line, throughNodes, took.Seconds()*1e3)
	return s.reportDirectEntries(ctx, line, s.FRA)
}

func (s *stage) measureFarRoom(ctx context.Context) error {
	app, err := s.startRunningRoom(ctx, s.FRA)
	if err != nil {
		return err
	}
	if _, err := app.TimeEntry(ctx, s.SYD, runningRoom); err != nil { // the first player is not measured
		return err
	}
	return s.reportEntries(ctx, "a running room in fra", app, s.FRA, func() string { return runningRoom })
}

func (s *stage) measureNewRooms(ctx context.Context) error {
	app, err := s.startRunningRoom(ctx, s.SYD)
	if err != nil {
		return err
	}

	for _, kind := range []struct {
		line string
		room func() string
	}{
		{"a running room in syd", func() string { return runningRoom }},
		{"a new named room in syd, leader in fra", world.NewRoomName},
		{"a created room in syd, leader in fra", func() string { return "" }},
	} {
		if err := s.reportEntries(ctx, kind.line, app, s.SYD, kind.room); err != nil {
			return err
		}
	}
	return s.CheckLeader(ctx, s.FRA)
}

func (s *stage) measureDownload(ctx context.Context) error {
	const table = "download from fra to syd at 50 Mbit/s, ms"
	line := fmt.Sprintf("%d MB", s.flags.Megabytes)
	size := int(s.flags.Megabytes) * 1e6
	app, err := s.startRunningRoom(ctx, s.FRA)
	if err != nil {
		return err
	}

	s.LimitRate(s.FRA, s.SYD, downloadRate)
	defer s.Heal()
	err = s.reportMedian(ctx, table, line, throughNodes, func() (time.Duration, error) {
		v, err := app.NewVisitor(s.SYD)
		if err != nil {
			return 0, err
		}
		began := time.Now()
		_, err = v.Request(ctx, runningRoom, size, nil)
		return time.Since(began), err
	})
	if err != nil {
		return err
	}

	return s.reportMedian(ctx, table, line, directly, func() (time.Duration, error) {
		began := time.Now()
		err := s.direct[s.FRA].Download(ctx, s.SYD, size)
		return time.Since(began), err
	})
}
