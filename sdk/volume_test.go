//go:build e2e

package sdk

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Rule 35.2: A failing handler runs for a day with growing pauses, and changes nothing.
func TestFailingAlarmRunsForADayWithoutAChange(t *testing.T) {
	for _, how := range []string{"error", "panic", "panic in Save"} {
		alarmTest(t, BackendConfig{ReleaseAfter: 10 * time.Minute}, func(f *alarmFixture) {
			f.onSave = func(r *Room) {
				if r.Data != "" && r.Data != "a" {
					panic(how)
				}
			}
			f.onAlarm = func(r *Room) error {
				if f.obey(r, "1h"); how == "error" {
					return errors.New(how)
				}
				f.obey(r, strings.TrimSuffix(how, "panic in Save"))
				return nil
			}
			f.started("a 10s")
			at, loaded := 10*sec, []string{}
			for retries := 0; ; retries++ {
				want := append(loaded, fmt.Sprintf("alarm at %v, retries %d, unset true", at, min(retries, 255)))
				isLast := at >= 10*sec+24*time.Hour
				if isLast {
					want = append(want, `commit "a" none`)
				}
				f.until(at+sec, append(want, "released")...)
				f.wake().expect("204")
				if isLast {
					break
				}

				at += min(2*sec<<min(retries, 10), 5*time.Minute)
				loaded = []string{`load "a"`, "pin"}
			}
			f.until(at+time.Hour, `load "a"`, "rest none", "released")
			if f.logged(`level=ERROR msg="dropping an alarm`) != 1 {
				t.Errorf("%s: the log does not say that the alarm was dropped", how)
			}
		})
	}
}
