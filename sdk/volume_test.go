//go:build e2e

package sdk

import (
	"testing"
	"time"
)

// Rule 35.2: A failing handler runs for a day with growing pauses, and changes nothing.
func TestFailingAlarmRunsForADayWithoutAChange(t *testing.T) { followFailingAlarm(t, 48*time.Hour) }
