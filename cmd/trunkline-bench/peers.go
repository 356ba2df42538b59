package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
)

// peersCommand is the benchmark `peers`. It runs each selected contest, which measures Trunkline and other servers under one load, and
// reports Trunkline's ratio to the best of those servers.
type peersCommand struct {
	runFlags
	timingFlags
	Only    []string `enum:"${rows}" default:"${rows}" placeholder:"ROW" help:"Rows to measure: ${rowList}. Default: all."`
	Clients []string `enum:"native,hathora" default:"native,hathora" placeholder:"KIND" help:"Kinds of client in the WebSocket rows: native, hathora. Default: both."`
	Conns   uint16   `placeholder:"N" help:"Number of client connections in every row. Default: each row's own, for which its target holds."`
	Chart   string   `type:"path" placeholder:"FILE" help:"SVG file to write a chart of the ratios to."`
	Script  string   `type:"path" default:"sdk/js/bench/echo.js" placeholder:"FILE" help:"Script of the row js. Default: ${default}."`
}

// maxMemoryRounds limits the rounds of the rows that measure memory, which take the longest and vary the least.
const maxMemoryRounds = 3

// metric is the figure that decides a contest: a column of the report, with a heading and whether higher values are better.
type metric struct {
	column
	heading        string
	higherIsBetter bool
}

var (
	cpuMetric    = &metric{cpuColumn, "CPU time per message, request or join", false}
	rateMetric   = &metric{rateColumn, "Messages per second", true}
	memoryMetric = &metric{perConnColumn, "Memory per client", false}
)

// compare compares two values of the metric, and returns a negative number if the first is better, whether that means higher or lower.
func (m *metric) compare(a, b float64) int {
	if m.higherIsBetter {
		return cmp.Compare(b, a)
	}
	return cmp.Compare(a, b)
}

// verdict is the result of one contest with one kind of client: the figures of Trunkline and of the best other server, their ratio, the
// target, and whether the target is met.
type verdict struct {
	Row       string  `json:"row"`
	Clients   string  `json:"clients"`
	Unit      string  `json:"unit"`
	Value     spread  `json:"value"`
	Peer      string  `json:"peer,omitempty"`
	PeerValue spread  `json:"peer_value,omitzero"`
	Ratio     spread  `json:"ratio,omitzero"`
	Against   spread  `json:"against_ratio,omitzero"` // the same ratio for the --against binary
	Target    float64 `json:"target"`                 // 0 if the row has none
	Absolute  bool    `json:"target_is_absolute"`
	Met       bool    `json:"met"` // true if the row has no target

	contest *contest
}

type peersReport struct {
	Verdicts     []verdict `json:"ratios"`
	Measurements []*row    `json:"measurements"`
}

func (c *peersCommand) Run(ctx context.Context, out io.Writer) error {
	selected := slices.DeleteFunc(slices.Clone(contests), func(k contest) bool { return !slices.Contains(c.Only, k.name) })
	if err := c.check(selected); err != nil {
		return err
	}

	var report peersReport
	for _, k := range selected {
		if err := c.measure(ctx, &k, &report); err != nil {
			return err
		}
	}

	var err error
	if c.JSON {
		err = writeJSON(out, report)
	} else if err = writeMarkdown(out, report.Measurements); err == nil {
		err = writeVerdicts(out, report.Verdicts, c.Against != "")
	}
	if err != nil || c.Chart == "" {
		return err
	}
	return os.WriteFile(c.Chart, drawChart(report.Verdicts), 0o644)
}

// check fails if the system is not Linux, if --only or --clients is empty, or if a selected contest lacks a program or script. It runs
// before minutes of measuring are spent.
func (c *peersCommand) check(selected []contest) error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("this benchmark needs Linux, not %s", runtime.GOOS)
	}
	if len(selected) == 0 || len(c.Clients) == 0 {
		return errors.New("--only and --clients must not be empty")
	}

	for _, k := range selected {
		for _, name := range k.lineup.programs {
			if _, err := findProgram(name); err != nil {
				return fmt.Errorf("row %s needs %s: install it, or choose other rows with --only", k.name, name)
			}
		}
	}
	if _, err := os.Stat(c.Script); err != nil && slices.Contains(c.Only, "js") {
		return fmt.Errorf("row js needs the source tree: set --script, or choose other rows with --only: %w", err)
	}
	return nil
}

// measure runs a contest, and adds its measurements and verdicts to report. All rounds of a contest run together, so that the samples of
// a ratio are only seconds apart.
func (c *peersCommand) measure(ctx context.Context, k *contest, report *peersReport) error {
	load := k.load
	load.conns = cmp.Or(positiveInt(c.Conns), load.conns)
	entries := k.lineup.entries(c, load)
	var rows []*row
	for _, e := range entries {
		for _, r := range append([]*row{e.ours}, e.peers...) {
			if !slices.Contains(rows, r) {
				rows = append(rows, r.withAgainst()...)
			}
		}
	}
	for _, r := range rows {
		r.Name = k.name + ": " + r.Name
	}

	rounds := int(c.Rounds)
	if k.metric == memoryMetric {
		rounds = min(rounds, maxMemoryRounds)
	}
	if err := measureRounds(ctx, rounds, rows); err != nil {
		return err
	}

	report.Measurements = append(report.Measurements, rows...)
	for _, e := range entries {
		report.Verdicts = append(report.Verdicts, k.judge(e))
	}
	return nil
}

// judge returns a contest's verdict: the ratio of Trunkline's figure to that of the other server with the best median, and whether the
// target is met by that ratio or, if the target is absolute, by the figure itself. Taking the best server of each round would favor the
// other servers by their noise.
func (k *contest) judge(e entry) verdict {
	m := k.metric
	v := verdict{Row: k.name, Clients: e.clients, Unit: m.title, Value: m.values(e.ours), Target: k.target, Absolute: k.absolute, contest: k}
	if len(e.peers) > 0 {
		best := slices.MinFunc(e.peers, func(a, b *row) int { return m.compare(m.values(a).Median, m.values(b).Median) })
		v.Peer = cmp.Or(e.peer, strings.TrimPrefix(best.Name, k.name+": "))
		v.PeerValue = m.values(best)
		v.Ratio = m.ratios(e.ours, best)
		if e.ours.against != nil {
			v.Against = m.ratios(e.ours.against, cmp.Or(best.against, best))
		}
	}

	result := v.Ratio
	if k.absolute {
		result = v.Value
	}
	v.Met = k.target == noTarget || result.Rounds > 0 && m.compare(result.Median, k.target) <= 0
	return v
}

func (v verdict) formatTarget() string {
	switch {
	case v.Target == noTarget:
		return "-"
	case v.Absolute:
		return fmt.Sprintf("≤ %v KiB", v.Target)
	case v.contest.metric.higherIsBetter:
		return fmt.Sprintf("≥ %v", v.Target)
	}
	return fmt.Sprintf("≤ %v", v.Target)
}

func (v verdict) formatMet() string {
	switch {
	case v.Target == noTarget:
		return "-"
	case v.Met:
		return "yes"
	}
	return "no"
}

func writeVerdicts(out io.Writer, verdicts []verdict, against bool) error {
	type field struct {
		title string
		cell  func(verdict) string
	}
	fields := []field{
		{"clients", func(v verdict) string { return v.Clients }},
		{"unit", func(v verdict) string { return v.Unit }},
		{"Trunkline", func(v verdict) string { return formatNumber(v.Value.Median) }},
		{"best peer", func(v verdict) string {
			if v.Peer == "" {
				return "-"
			}
			return v.Peer + " " + formatNumber(v.PeerValue.Median)
		}},
		{"ratio", func(v verdict) string { return v.Ratio.format(formatNumber) }},
		{"target", verdict.formatTarget},
		{"met", verdict.formatMet},
	}
	if against {
		fields = append(fields, field{"ratio of --against", func(v verdict) string { return v.Against.format(formatNumber) }})
	}

	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprint(w, "\nDivided by the result of the best peer in the same round:\n\n")
	writeLine(w, "row", fields, func(f field) string { return f.title })
	writeLine(w, "---", fields, func(field) string { return "---" })
	for _, v := range verdicts {
		writeLine(w, v.Row, fields, func(f field) string { return f.cell(v) })
	}
	if slices.ContainsFunc(verdicts, func(v verdict) bool { return v.Value.Rounds < verdicts[0].Value.Rounds }) {
		fmt.Fprintf(w, "\nThe rows of memory ran %d rounds.\n", maxMemoryRounds)
	}
	return w.Flush()
}
