package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// sample is the result of one measurement: its rates, latencies, CPU time, memory and losses. Values that were not measured are zero.
type sample struct {
	PerSecond   float64 `json:"per_second,omitempty"`
	CPUMicros   float64 `json:"cpu_us_each,omitempty"`
	Switches    float64 `json:"context_switches_each,omitempty"`
	P50Micros   float64 `json:"p50_us,omitempty"`
	P99Micros   float64 `json:"p99_us,omitempty"`
	BackMicros  float64 `json:"all_back_us,omitempty"` // until the last client of a storm has reconnected
	MemoryMiB   float64 `json:"memory_mib,omitempty"`
	KiBPerConn  float64 `json:"kib_per_connection,omitempty"`
	Lost        float64 `json:"lost_datagrams,omitempty"`
	MBPerSecond float64 `json:"mb_per_second,omitempty"`
	// AddedMiB is how far each proxy's peak resident memory exceeds its memory before the uploads. The clients connect to the first proxy.
	AddedMiB [uploadHops]float64 `json:"added_mib,omitzero"`
	// OtherLoad is the fraction of the machine's CPU time that unrelated programs used, or that the hypervisor withheld.
	OtherLoad float64 `json:"other_load"`
}

// maxOtherLoad is the share of CPU time that unrelated programs may use before the report includes a warning.
const maxOtherLoad = 0.05

type column struct {
	title  string
	value  func(sample) float64
	format func(float64) string
}

var (
	rateColumn    = column{"per second", func(s sample) float64 { return s.PerSecond }, formatNumber}
	cpuColumn     = column{"CPU µs each", func(s sample) float64 { return s.CPUMicros }, formatNumber}
	perConnColumn = column{"KiB per connection", func(s sample) float64 { return s.KiBPerConn }, formatNumber}
)

var columns = []column{
	rateColumn,
	{"MB/s", func(s sample) float64 { return s.MBPerSecond }, formatNumber},
	cpuColumn,
	{"context switches each", func(s sample) float64 { return s.Switches }, func(n float64) string { return fmt.Sprintf("%.3f", n) }},
	{"p50", func(s sample) float64 { return s.P50Micros }, formatMicros},
	{"p99", func(s sample) float64 { return s.P99Micros }, formatMicros},
	{"all back after", func(s sample) float64 { return s.BackMicros }, formatMicros},
	{"memory MiB", func(s sample) float64 { return s.MemoryMiB }, formatNumber},
	perConnColumn,
	{"MiB added at hop 1", func(s sample) float64 { return s.AddedMiB[0] }, formatNumber},
	{"MiB added at hop 2", func(s sample) float64 { return s.AddedMiB[1] }, formatNumber},
	{"MiB added at hop 3", func(s sample) float64 { return s.AddedMiB[2] }, formatNumber},
	{"lost", func(s sample) float64 { return s.Lost }, func(n float64) string { return fmt.Sprint(n) }},
}

func (s sample) String() string {
	var parts []string
	for _, c := range columns {
		if v := c.value(s); v != 0 {
			parts = append(parts, c.title+" "+c.format(v))
		}
	}
	return strings.Join(parts, ", ")
}

func (c column) values(r *row) spread {
	var values []float64
	for _, s := range r.Samples {
		values = append(values, c.value(s))
	}
	return spreadOf(values)
}

// ratios divides this column's results of r by those of base, and returns the median and range of the quotients. It compares samples from
// the same round, because they were measured under similar conditions, and skips a round in which the result of base is zero.
func (c column) ratios(r, base *row) spread {
	var ratios []float64
	for i, s := range r.Samples {
		if divisor := c.value(base.Samples[i]); divisor != 0 {
			ratios = append(ratios, c.value(s)/divisor)
		}
	}
	return spreadOf(ratios)
}

func (c column) formatValues(r *row) string {
	values := c.values(r)
	if values.Min == 0 && values.Max == 0 {
		return "-"
	}
	return values.format(c.format)
}

func (c column) formatRatios(r *row) string { return c.ratios(r, r.against).format(formatNumber) }

// spread holds the median, minimum and maximum of one measured value over all rounds.
type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
	Rounds int     `json:"rounds"`
}

// spreadOf returns the median, minimum and maximum of values, which it sorts in place.
func spreadOf(values []float64) spread {
	n := len(values)
	if n == 0 {
		return spread{}
	}
	slices.Sort(values)
	return spread{(values[(n-1)/2] + values[n/2]) / 2, values[0], values[n-1], n}
}

// format returns "median (min-max)", or only the median after one round, or "-" after none.
func (s spread) format(number func(float64) string) string {
	switch s.Rounds {
	case 0:
		return "-"
	case 1:
		return number(s.Median)
	}
	return fmt.Sprintf("%s (%s-%s)", number(s.Median), number(s.Min), number(s.Max))
}

// formatNumber formats v with about three significant digits, using a k or M suffix for large values.
func formatNumber(v float64) string {
	switch {
	case v >= 1e6:
		return formatNumber(v/1e6) + "M"
	case v >= 1e4:
		return formatNumber(v/1e3) + "k"
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func formatMicros(v float64) string {
	switch {
	case v >= 1e6:
		return formatNumber(v/1e6) + "s"
	case v >= 1e3:
		return formatNumber(v/1e3) + "ms"
	}
	return formatNumber(v) + "µs"
}

func writeMarkdown(out io.Writer, rows []*row) error {
	var samples []sample
	var compared []*row
	for _, r := range rows {
		samples = append(samples, r.Samples...)
		if r.against != nil {
			compared = append(compared, r)
		}
	}

	var measured []column
	for _, c := range columns {
		if slices.ContainsFunc(samples, func(s sample) bool { return c.value(s) != 0 }) {
			measured = append(measured, c)
		}
	}

	w := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "\n%s/%s, %d CPUs, rounds: %d\n\n", runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), len(rows[0].Samples))
	writeTable(w, rows, measured, column.formatValues)
	if len(compared) > 0 {
		fmt.Fprint(w, "\nDivided by the result of --against in the same round:\n\n")
		writeTable(w, compared, measured, column.formatRatios)
	}
	warnOfOtherLoad(w, samples, func(s sample) float64 { return s.OtherLoad })
	return w.Flush()
}

func warnOfOtherLoad[R any](w io.Writer, results []R, loadOf func(R) float64) {
	otherLoad := 0.0
	for _, r := range results {
		otherLoad = max(otherLoad, loadOf(r))
	}
	if otherLoad > maxOtherLoad {
		fmt.Fprintf(w, "\nOther programs or virtual machines used up to %.0f%% of the CPUs. Repeat the run on an idle machine for reliable rates and latencies.\n", 100*otherLoad)
	}
}

func writeTable(w io.Writer, rows []*row, columns []column, cell func(column, *row) string) {
	writeLine(w, "", columns, func(c column) string { return c.title })
	writeLine(w, "---", columns, func(c column) string { return strings.Repeat("-", utf8.RuneCountInString(c.title)) })
	for _, r := range rows {
		writeLine(w, r.Name, columns, func(c column) string { return cell(c, r) })
	}
}

// writeLine writes one line of a Markdown table to a tabwriter.
func writeLine[C any](w io.Writer, first string, columns []C, cell func(C) string) {
	fmt.Fprintf(w, "| %s\t|", first)
	for _, c := range columns {
		fmt.Fprintf(w, " %s\t|", cell(c))
	}
	fmt.Fprintln(w)
}
