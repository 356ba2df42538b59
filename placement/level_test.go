package placement

import (
	"slices"
	"testing"
)

// Every command added after version 0.1.0 must require a higher feature level. Otherwise, during an upgrade, older nodes
// would fail to decode the command and stop.
func TestNewCommandsNeedANewLevel(t *testing.T) {
	first := []Kind{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 16, 17, 18, 32, 33, 34, 35, 36, 37, 38, 48, 49, 64, 65, 66, 67} // the commands of level 1 are frozen, so never extend this list
	for _, cmd := range sampleCommands() {
		if level := LevelOf(cmd); level > MaxLevel || (level == 1) != slices.Contains(first, cmd.Kind()) {
			t.Errorf("%T needs level %d, and MaxLevel is %d: see \"Feature levels\" in CONTRIBUTING.md", cmd, level, MaxLevel)
		}
	}
}

func TestLevelNeverFalls(t *testing.T) {
	w := &fixture{t: t, table: NewWithMaxLevel(3)}
	w.mustApply(&Form{Generation: 1})
	w.mustApply(&RaiseLevel{Level: 3})
	w.wantOutcome(Stale, &RaiseLevel{Level: 2})
	if level := w.table.Level(); level != 3 {
		t.Errorf("level %d", level)
	}
}
