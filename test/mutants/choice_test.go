//go:build nightly

package mutants

import (
	"hash/crc32"
	"log"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// With TRUNKLINE_DAY, from 1 to 7, only a seventh of the mutants run, and those of the files that have changed in the last day.
func TestMain(m *testing.M) {
	if day, err := strconv.Atoi(os.Getenv("TRUNKLINE_DAY")); err == nil {
		// The two extra hours cover a run that starts later than the one before it.
		out, err := exec.Command("git", "-c", "safe.directory=*", "log", "--since=26.hours", "--name-only", "--format=").Output()
		if err != nil {
			log.Fatalf("find the changed files: %v", err)
		}
		changed := strings.Fields(string(out))
		runsToday = func(m mutant) bool { return m.isDue(day, changed) }
		scriptMutants = slices.DeleteFunc(scriptMutants, func(m mutant) bool { return !runsToday(m) })
	}
	m.Run()
}

var runsToday = func(mutant) bool { return true }

// isDue also knows the mutants that name their file within the JavaScript backend.
func (m mutant) isDue(day int, changed []string) bool {
	hasChanged := slices.Contains(changed, m.file) || slices.Contains(changed, "sdk/js/backend/"+m.file)
	return hasChanged || int(crc32.ChecksumIEEE([]byte(m.rule))%7) == day%7
}

func TestEachMutantIsDueOnceAWeekAndAfterAChange(t *testing.T) {
	for _, m := range allMutants {
		days := slices.DeleteFunc([]int{1, 2, 3, 4, 5, 6, 7}, func(day int) bool { return !m.isDue(day, []string{"README.md"}) })
		if len(days) != 1 || !m.isDue(days[0]+1, []string{m.file}) {
			t.Errorf("%q is due on the days %v, or not after a change", m.rule, days)
		}
	}
}
