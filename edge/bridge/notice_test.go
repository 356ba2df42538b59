package bridge

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestInFlightNoticeHasFixedBytes(t *testing.T) {
	got := fmt.Sprintf("%x", appendInFlight(nil, wire.AppID{0xaa}, 5, []room.InFlight{{Sender: room.Sender{0xbb}, Epoch: 6, First: 7, Last: 8}}))
	want := "03" + "aa" + strings.Repeat("00", 31) + "0000000000000005" +
		"bb" + strings.Repeat("00", 15) + "0000000000000006" + "0000000000000007" + "0000000000000008"
	if got != want {
		t.Errorf("the notice is %s, want %s", got, want)
	}
}

func FuzzInFlightNotice(f *testing.F) {
	f.Add(appendInFlight(nil, wire.AppID{1}, 5, []room.InFlight{{Sender: room.Sender{2}, Epoch: 6, First: 7, Last: 8}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if app, id, report, ok := decodeInFlight(b); ok && !bytes.Equal(appendInFlight(nil, app, id, report), b) {
			t.Errorf("%x changed in a round trip", b)
		}
	})
}
