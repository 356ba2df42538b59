package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
)

// timeFlag is a flag for a point in time: RFC 3339, a local date and time, a local time of today, or a date. A date means midnight UTC,
// where the usage data's days begin.
type timeFlag struct{ time time.Time }

func (f *timeFlag) UnmarshalText(text []byte) (err error) {
	for layout, zone := range map[string]*time.Location{time.RFC3339: time.UTC, time.DateOnly: time.UTC, "2006-01-02 15:04": time.Local} {
		f.time, err = time.ParseInLocation(layout, string(text), zone)
		if err == nil {
			return nil
		}
	}
	f.time, err = time.ParseInLocation("2006-01-02 15:04", time.Now().Format("2006-01-02 ")+string(text), time.Local)
	if err == nil {
		return nil
	}
	return fmt.Errorf("invalid time %q: use 2026-03-14, 14:05 or '2026-03-14 14:05' in local time, or 2026-03-14T14:05:00Z", text)
}

// reportFlags holds the flags that the usage and events commands share: the admin API, the app, the output's format and the time range.
type reportFlags struct {
	adminFlags
	appSecretFlag
	appFilter
	outputFlags
	CSV bool `name:"csv" help:"Whether to print CSV instead of text."`
	rangeFlags
}

type rangeFlags struct {
	Since server.Duration `help:"Length of the range, such as 90m or 30d." placeholder:"TIME" zero:"invalid"`
	From  timeFlag        `help:"Start of the range: a date (UTC), a local time such as 14:05 or '2026-03-14 14:05', or RFC 3339." placeholder:"DATE"`
	To    timeFlag        `help:"End of the range, in the format of --from. Default: now." placeholder:"DATE"`
}

// check rejects flags that exclude each other, and returns the time range that --from, --to and --since give. A zero time selects the
// node's default.
func (f *reportFlags) check() (from, to time.Time, err error) {
	if f.JSON && f.CSV {
		return from, to, usageErrorf("--json and --csv are mutually exclusive; remove one of them")
	}
	return f.timeRange()
}

func (f *rangeFlags) timeRange() (from, to time.Time, err error) {
	from, to = f.From.time, f.To.time
	switch {
	case f.Since != 0 && !from.IsZero():
		err = usageErrorf("--since and --from are mutually exclusive; remove one of them")
	case f.Since != 0:
		from = cmp.Or(to, time.Now()).Add(-f.Since.Duration())
	}
	return from, to, err
}

func describeSilence(s admin.Silence) string {
	return fmt.Sprintf("node %s (%s) was silent from %s to %s, so its records are missing",
		s.NodeID, s.Region, s.From.Local().Format(time.Stamp), s.To.Local().Format(time.Stamp))
}

type usageCommand struct {
	reportFlags
	Metrics []string `arg:"" optional:"" name:"metric" help:"Metrics to show over time, such as players, joins or rtt. Default: a summary of all metrics for the last 7 days." case:"lower"`
	By      string   `help:"Label that splits each metric: region, node, transport, backend, part, reason or fault." placeholder:"LABEL" case:"lower"`
	Step    string   `help:"Length of a step: minute, hour or day. Default: the shortest kept step with at most 750 values." placeholder:"STEP" case:"lower"`
}

const (
	summaryDays     = 7
	maxSummarySteps = 10 // a longer summary has only the totals
)

func (c *usageCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) (err error) {
	q := admin.UsageQuery{App: app, Metrics: c.Metrics, By: c.By, Step: c.Step}
	q.From, q.To, err = c.check()
	if err != nil {
		return err
	}

	write := writeUsageSteps
	if len(q.Metrics) == 0 {
		q = summaryQuery(q)
		write = writeUsageSummary
	}
	if len(q.Metrics) == 0 {
		// summaryQuery has found no metric that can be grouped by the label in --by.
		return usageErrorf("no metric has the label %.64q; see 'trunkline usage --help'", c.By)
	}

	usage, err := client.Usage(ctx, q)
	if err != nil {
		return err
	}

	if c.CSV {
		err = usage.WriteCSV(w.stdout, true)
	} else {
		err = c.print(w, usage, func(t io.Writer) { write(t, usage) })
	}
	for _, s := range usage.Silent {
		writeRow(w.stderr, "warning: "+describeSilence(s))
	}
	return err
}

// summaryQuery returns a usage query with all metrics that its step and its grouping label allow. A query with neither a step nor a start
// covers the last summaryDays days. A query without a step gets daily steps if it spans more than two days.
func summaryQuery(q admin.UsageQuery) admin.UsageQuery {
	const day = 24 * time.Hour
	end := cmp.Or(q.To, time.Now())
	if q.Step == "" && q.From.IsZero() {
		q.From = end.Truncate(day).Add(-(summaryDays - 1) * day)
	}
	if q.Step == "" && end.Sub(q.From) > 2*day {
		q.Step = admin.StepDay
	}

	for _, m := range admin.Metrics() {
		splits := q.By == "" || q.By == "region" || q.By == "node" || slices.Contains(m.By, q.By)
		if splits && (!m.Daily || q.Step == admin.StepDay) {
			q.Metrics = append(q.Metrics, m.Name)
		}
	}
	return q
}

// writeUsageSummary writes a table with one row per series: its value in each step, and its total. A range of more than maxSummarySteps
// steps gets only the totals.
func writeUsageSummary(t io.Writer, u admin.Usage) {
	steps := len(u.Times)
	if steps > maxSummarySteps {
		steps = 0
	}
	header := []any{"METRIC"}
	for _, start := range u.Times[:steps] {
		header = append(header, formatStep(u.Step, start))
	}
	writeRow(t, append(header, "TOTAL")...)

	for _, s := range u.Series {
		row := []any{s.Title()}
		for _, v := range s.Values[:steps] {
			row = append(row, formatValue(v, s.Unit))
		}
		writeRow(t, append(row, formatValue(s.Total, s.Unit))...)
	}
}

// writeUsageSteps writes a table with one row per time step, one column per series, and a last row of totals. It omits the steps before the
// first record, and adds a column for silent nodes if there were any.
func writeUsageSteps(t io.Writer, u admin.Usage) {
	header, totals := []any{"TIME"}, []any{"total"}
	for _, s := range u.Series {
		header = append(header, strings.TrimSpace(strings.ToUpper(s.Metric+" "+s.Stat)+" "+s.Label))
		totals = append(totals, formatValue(s.Total, s.Unit))
	}
	if len(u.Silent) > 0 {
		header = append(header, "SILENT NODES")
	}
	writeRow(t, header...)

	recorded := false // the steps before the first record are omitted
	for i, start := range u.Times {
		row := []any{formatStep(u.Step, start)}
		for _, s := range u.Series {
			row = append(row, formatValue(s.Values[i], s.Unit))
			recorded = recorded || s.Values[i] != nil
		}
		recorded = recorded || len(u.SilentAt(i)) > 0
		if !recorded {
			continue
		}
		if len(u.Silent) > 0 {
			row = append(row, strings.Join(u.SilentAt(i), ", "))
		}
		writeRow(t, row...)
	}
	writeRow(t, totals...)
}

func formatStep(step string, start time.Time) string {
	if step == admin.StepDay {
		return start.UTC().Format(time.DateOnly)
	}
	return start.Local().Format("Jan _2 15:04")
}

func formatValue(value *float64, unit string) string {
	if value == nil {
		return "-"
	}
	v := *value
	suffix := map[string]string{"milliseconds": "ms", "percent": "%", "bytes": "B"}[unit]
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if unit == "bytes" && v >= 1024 {
			v, suffix = v/1024, larger
		}
	}

	scale := 100.0
	if v >= 10 {
		scale = 10
	}
	return strconv.FormatFloat(math.Round(v*scale)/scale, 'f', -1, 64) + suffix
}
