package main

import (
	"strings"
	"testing"
)

func TestRatiosCompareSamplesOfTheSameRound(t *testing.T) {
	old := &row{Name: "old", Samples: []sample{{PerSecond: 100}, {PerSecond: 400}, {PerSecond: 200}}}
	current := &row{Name: "new", Samples: []sample{{PerSecond: 200}, {PerSecond: 200}, {PerSecond: 600}}, against: old}
	var out strings.Builder
	writeMarkdown(&out, []*row{current, old})
	for _, want := range []string{"| old | 200 (100-400) |", "| new | 2.00 (0.50-3.00) |"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("report lacks %q:\n%s", want, &out)
		}
	}
}
