//go:build nightly

package mutants

import (
	"hash/crc32"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// With TRUNKLINE_DAY, from 1 to 7, only a seventh of the mutants run. With TRUNKLINE_RULE, only those run whose rule has that text.
func TestMain(m *testing.M) {
	if day, err := strconv.Atoi(os.Getenv("TRUNKLINE_DAY")); err == nil {
		runsToday = func(m mutant) bool { return m.isDue(day) }
	}
	if text := os.Getenv("TRUNKLINE_RULE"); text != "" {
		runsToday = func(m mutant) bool { return strings.Contains(m.rule, text) }
	}
	if !slices.ContainsFunc(slices.Concat(allMutants, modelMutants, simulatedRequestMutants, scriptMutants), runsToday) {
		log.Fatal("no mutant is selected; check the text of its rule")
	}

	scriptMutants = slices.DeleteFunc(scriptMutants, func(m mutant) bool { return !runsToday(m) })
	m.Run()
}

var runsToday = func(mutant) bool { return true }

func (m mutant) isDue(day int) bool {
	return int(crc32.ChecksumIEEE([]byte(m.rule))%7) == day%7
}

func TestEachMutantIsDueOnceAWeek(t *testing.T) {
	for _, m := range allMutants {
		days := slices.DeleteFunc([]int{1, 2, 3, 4, 5, 6, 7}, func(day int) bool { return !m.isDue(day) })
		if len(days) != 1 {
			t.Errorf("%q is due on the days %v", m.rule, days)
		}
	}
}
