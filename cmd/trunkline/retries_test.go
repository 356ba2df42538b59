package main

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestRoomsWhyShowsStuckPostsAsText(t *testing.T) {
	now := time.Date(2026, 12, 25, 14, 0, 0, 0, time.Local)
	e := admin.RoomExplanation{
		Room: admin.Room{Status: "resting", Alarm: &admin.RoomAlarm{Retry: now.Add(time.Minute), Reminder: true}},
		Retries: &admin.RoomRetries{
			Posts: []admin.StuckPosts{{Target: "scroes", Count: 2, Since: now.Add(-time.Hour), Cause: "unknown kind\x1b[2J"}},
			Alarm: &admin.FailedAlarm{Failures: 3, Since: now.Add(-time.Minute)},
		},
	}
	var out strings.Builder
	writeReminder(&out, "match:1", e, now)

	const want = `It retries a post or its alarm at 2026-12-25 14:01:00 (in 1m0s), or after the next deploy.
Its alarm has been failing since Dec 25 13:59:00 (1m0s), and is tried again. Failures: 3. See the backend's log.
It has had 2 posts waiting for "scroes" since Dec 25 13:00:00 (1h0m0s): "unknown kind\x1b[2J".
  To give up the first: trunkline rooms give-up match:1 scroes
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}

func TestCommandToGiveUpIsSafeToPaste(t *testing.T) {
	for target, want := range map[string]string{
		"bag:ann":      "match:1 bag:ann",
		"Café 7":       `match:1 "Café 7"`,
		"--all":        "-- match:1 --all",
		"a; $(reboot)": "match:1 TARGET",
		"a\n":          "match:1 TARGET",
	} {
		if got := giveUpLine("match:1", target); got != "trunkline rooms give-up "+want {
			t.Errorf("%q: got %q, want %q", target, got, want)
		}
	}
}
