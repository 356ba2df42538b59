package main

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

func TestWhyReportsDroppedMessagesOnlyIfThereAreAny(t *testing.T) {
	var out strings.Builder
	writeActivity(&out, &admin.RoomActivity{})
	if out.Len() > 0 {
		t.Errorf("a healthy room has %q", out.String())
	}

	at := time.Unix(1_800_000_000, 0)
	writeActivity(&out, &admin.RoomActivity{DroppedMessages: 48, LastDropAt: at})
	for _, want := range []string{"dropped since it was loaded: 48", formatTime(at), "congested"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q lacks %q", out.String(), want)
		}
	}
}
