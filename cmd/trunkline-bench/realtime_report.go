package main

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"text/tabwriter"
	"time"
)

// figureTable is a titled table of the realtime report, which collects all measured values of each cell. Lines and columns keep the order
// of their first values.
type figureTable struct {
	Title  string                          `json:"title"`
	Values map[string]map[string][]float64 `json:"values"` // by line and column

	lines, columns []string
}

type figureTables []*figureTable

func (ts *figureTables) add(title, line, column string, value float64) {
	i := slices.IndexFunc(*ts, func(t *figureTable) bool { return t.Title == title })
	if i < 0 {
		i = len(*ts)
		*ts = append(*ts, &figureTable{Title: title, Values: map[string]map[string][]float64{}})
	}

	t := (*ts)[i]
	if t.Values[line] == nil {
		t.lines = append(t.lines, line)
		t.Values[line] = map[string][]float64{}
	}
	if !slices.Contains(t.columns, column) {
		t.columns = append(t.columns, column)
	}
	t.Values[line][column] = append(t.Values[line][column], value)
}

// writeMarkdown writes a line about the machine, and then the tables in Markdown, with the median and range in each cell. It adds a warning
// if other programs have loaded the CPUs.
func (ts figureTables) writeMarkdown(out io.Writer, rows []*row) error {
	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "\n%s/%s, %d CPUs, rounds: %d\n", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), len(rows[0].Samples))
	for _, t := range ts {
		fmt.Fprintln(w)
		writeLine(w, t.Title, t.columns, func(column string) string { return column })
		writeLine(w, "---", t.columns, func(string) string { return "---" })
		for _, line := range t.lines {
			writeLine(w, line, t.columns, func(column string) string { return spreadOf(t.Values[line][column]).format(formatFigure) })
		}
	}

	var samples []sample
	for _, r := range rows {
		samples = append(samples, r.Samples...)
	}
	warnOfOtherLoad(w, samples, func(s sample) float64 { return s.OtherLoad })
	return w.Flush()
}

// quantileMillis sorts times in place, and returns their nearest-rank quantile in milliseconds. share selects it: 0.5 is the median.
func quantileMillis(times []time.Duration, share float64) float64 {
	slices.Sort(times)
	return times[int(math.Ceil(share*float64(len(times))))-1].Seconds() * 1e3
}
