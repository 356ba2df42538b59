package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/test/pgtest"
)

const (
	goSDK = "go"

	noStore        = "none"
	directoryStore = "directory"
	postgresStore  = "postgres"
	slowStore      = "slow"

	slowCall = 50 * time.Millisecond
)

// realtimeLabels has the report's names for the values of --sdk and --store.
var realtimeLabels = map[string]string{
	goSDK: "Go", "js": "JavaScript",
	noStore: "no store", directoryStore: "directory", postgresStore: "PostgreSQL", slowStore: "slow bucket",
}

// realtimeCommand is the benchmark `realtime`. It plays one action game with each backend SDK and store, and measures the game's ticks.
//
// Every measurement has a new node and new backends. So only the row "recovery" has consecutive kills, which make the cluster search
// for a room that crashes its backend.
type realtimeCommand struct {
	Binary      string          `type:"existingfile" placeholder:"FILE" help:"Trunkline binary to measure. Default: 'trunkline' in the same directory as this program."`
	Script      string          `type:"path" default:"sdk/js/bench/realtime.js" placeholder:"FILE" help:"JavaScript backend. Default: ${default}."`
	SDK         []string        `default:"go,js" enum:"go,js" help:"Backend SDKs to measure: ${enum}."`
	Store       []string        `default:"none,directory,postgres,slow" enum:"none,directory,postgres,slow" help:"Stores to measure: ${enum}. The slow one is in memory, and takes 50 ms per call."`
	Only        []string        `default:"30hz,60hz,rooms,stall,kill,recovery,calls" enum:"30hz,60hz,rooms,stall,kill,recovery,calls" help:"Rows to measure: ${enum}. The row kill omits the slow store, calls uses only that one, and recovery only the directory."`
	Rounds      positiveInt     `default:"1" help:"Number of rounds."`
	Duration    time.Duration   `default:"4s" help:"Duration of each measurement without a fault. The row calls rounds it up to whole intervals of --save-every."`
	Warmup      time.Duration   `default:"500ms" help:"Duration of the warmup before each measurement."`
	Rooms       positiveInt     `default:"100" help:"Number of rooms in the row rooms."`
	Stall       time.Duration   `default:"3s" help:"Time for which the store stalls in the row stall."`
	Kills       positiveInt     `default:"5" help:"Number of kills per round for each figure of the row kill."`
	KilledRooms positiveInt     `default:"20" help:"Number of rooms in the row recovery."`
	Watch       time.Duration   `default:"20s" help:"Time for which the row recovery watches the rooms after its target, at least 1s."`
	SaveEvery   []time.Duration `default:"0s,1s,10s" help:"Values of the option saveEvery in the row calls. 0s leaves it unset."`
	JSON        bool            `help:"Whether to print JSON instead of text."`
}

// realtimeRun holds the flags, the database's URL and the result tables that all measurements of `realtime` share.
type realtimeRun struct {
	*realtimeCommand
	postgresURL string
	tables      figureTables
}

func (c *realtimeCommand) Run(ctx context.Context, out io.Writer) error {
	if _, err := os.Stat(c.Script); err != nil && slices.Contains(c.SDK, "js") {
		return fmt.Errorf("find the JavaScript backend: %w; run this in the repository, or pass --script or --sdk=go", err)
	}

	r := &realtimeRun{realtimeCommand: c}
	if slices.Contains(c.Store, postgresStore) {
		server, err := pgtest.Start(ctx)
		if err != nil {
			return fmt.Errorf("%w; run make bench-realtime, or leave postgres out of --store", err)
		}
		defer server.Close()
		r.postgresURL = server.URL
	}

	rows := r.rows()
	if len(rows) == 0 {
		return fmt.Errorf("the rows %v use none of the stores %v; change --only or --store", c.Only, c.Store)
	}
	if err := measureRounds(ctx, int(c.Rounds), rows); err != nil {
		return err
	}

	if c.JSON {
		return writeJSON(out, r.tables)
	}
	return r.tables.writeMarkdown(out, rows)
}

// trial describes one line of the report, for any SDK and store: the number of rooms, the game's settings, and the functions that play
// and report the measurement.
type trial struct {
	label  string
	rooms  int
	game   gameConfig
	play   func(*match, context.Context) error // runs for the time that is measured
	report func(result matchResult, line, store string)
}

// rows returns a row to measure for each combination of the selected SDKs, trials and stores, except for stores that a trial does not use.
// The stores of one trial are adjacent, so that they are measured under similar conditions.
func (r *realtimeRun) rows() (rows []*row) {
	for _, language := range r.SDK {
		for _, name := range r.Only {
			for _, t := range r.trials(name) {
				for _, store := range r.storesOf(name) {
					rows = append(rows, r.row(t, language, store))
				}
			}
		}
	}
	return rows
}

func (r *realtimeRun) storesOf(row string) []string {
	return slices.DeleteFunc(slices.Clone(r.Store), func(store string) bool {
		switch row {
		case "kill":
			return store == slowStore
		case "calls":
			return store != slowStore
		case "recovery":
			return store != directoryStore
		}
		return false
	})
}

func (r *realtimeRun) trials(row string) []trial {
	game := gameConfig{Hz: 30}
	switch row {
	case "30hz":
		return []trial{{"30 Hz", 1, game, playFor(r.Duration), r.reportTicks}}
	case "60hz":
		return []trial{{"60 Hz", 1, gameConfig{Hz: 60}, playFor(r.Duration), r.reportTicks}}
	case "rooms":
		return []trial{{fmt.Sprintf("30 Hz, %d rooms", r.Rooms), int(r.Rooms), game, playFor(r.Duration), r.reportTicks}}
	case "stall":
		game.StallMs = r.Stall.Milliseconds()
		return []trial{{"", 1, game, (*match).stallStore, r.reportStall}}
	case "recovery":
		return r.recoveryTrials(game)
	case "kill":
		return slices.Repeat([]trial{{"", 1, game, (*match).killBackend, r.reportKill}}, int(r.Kills))
	}

	var trials []trial
	for _, every := range r.SaveEvery {
		label, duration := "no saveEvery", r.Duration
		if every > 0 {
			label = "saveEvery " + every.String()
			duration = (duration + every - 1).Truncate(every)
		}
		game.SaveEveryMs = every.Milliseconds()
		trials = append(trials, trial{label, 1, game, playFor(duration), r.reportCalls})
	}
	return trials
}

func (r *realtimeRun) row(t trial, language, store string) *row {
	line := realtimeLabels[language]
	if t.label != "" {
		line += ", " + t.label
	}
	return &row{Name: line + ", " + realtimeLabels[store], measure: func(ctx context.Context, e *environment) (sample, error) {
		defer e.group.Kill() // a backend that shuts down gracefully would wait for another one
		m := &match{env: e, game: t.game}
		m.game.Store = store
		m.game.Directory = e.dir
		m.game.PostgresURL = r.postgresURL
		m.game.Secret = rand.Text()
		if language != goSDK {
			m.script = r.Script
		}

		result, err := m.measure(ctx, binaryPath(r.Binary), r.Warmup, t)
		if err != nil {
			return sample{}, err
		}
		t.report(result, line, realtimeLabels[store])
		return result.progress(), nil
	}}
}

func (r *realtimeRun) reportTicks(result matchResult, line, store string) {
	r.tables.add("ticks per second", line, store, result.ticksPerSecond)
	r.tables.add("gap between ticks at p99, ms", line, store, quantileMillis(result.gaps, 0.99))
	r.tables.add("time until an acknowledgement at p50, ms", line, store, quantileMillis(result.acks, 0.5))
}

func (r *realtimeRun) reportStall(result matchResult, line, store string) {
	title := fmt.Sprintf("the store stalls for %v, ms", r.Stall)
	r.tables.add(title, line+", longest gap between ticks", store, quantileMillis(result.gaps, 1))
	r.tables.add(title, line+", latest acknowledgement", store, quantileMillis(result.acks, 1))
}

func (r *realtimeRun) reportKill(result matchResult, line, store string) {
	r.tables.add("pause after a kill, ms", line, store, quantileMillis(result.gaps, 1))
}

func (r *realtimeRun) reportCalls(result matchResult, line, _ string) {
	const title = "calls per room and hour"
	for _, kind := range []string{"create", "read", "list", "delete"} {
		perHour := float64(result.calls[kind]) / result.duration.Hours()
		r.tables.add(title, line, kind, 10*math.Round(perHour/10)) // a few seconds of play justify no more precision
	}
}
