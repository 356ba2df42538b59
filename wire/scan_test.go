package wire

import (
	"encoding/hex"
	"reflect"
	"testing"
)

var samplePage = ScanPage{Next: 9, Rooms: 4, Skipped: 1, Epoch: 1, Due: []DueRoom{{Room: 2, Alarm: 1_700_000_000_000}, {Room: 5, Retry: true}}}

// sdk/js/test/backend/scan.test.js checks the same encoding.
func TestScanPageGolden(t *testing.T) {
	const want = "0000000000000009" + "00" + "00000004" + "00000001" + "0000000000000001" +
		"0000000000000002" + "0000018bcfe56800" + "00" + "0000000000000005" + "0000000000000000" + "01"
	encoded := samplePage.Append(nil)
	if got := hex.EncodeToString(encoded); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, err := DecodeScanPage(encoded, 2); err != nil || !reflect.DeepEqual(got, samplePage) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if size := len(ScanPage{Due: make([]DueRoom, MaxDueRooms)}.Append(nil)); size > MaxUser {
		t.Errorf("a full page has %d bytes", size)
	}
}

func TestScanPageMustAdvanceWithinItsRange(t *testing.T) {
	due := func(rooms ...RoomID) (list []DueRoom) {
		for _, room := range rooms {
			list = append(list, DueRoom{Room: room, Retry: true})
		}
		return list
	}
	for name, page := range map[string][]byte{
		"empty":            nil,
		"truncated":        ScanPage{Next: 9, Due: due(6)}.Append(nil)[:30],
		"no progress":      ScanPage{Next: 5}.Append(nil),
		"room before from": ScanPage{Next: 9, Due: due(4)}.Append(nil),
		"room after next":  ScanPage{Next: 9, Due: due(9)}.Append(nil),
		"duplicate":        ScanPage{Done: true, Due: due(6, 6)}.Append(nil),
		"nothing due":      ScanPage{Done: true, Due: []DueRoom{{Room: 6}}}.Append(nil),
		"negative alarm":   ScanPage{Done: true, Due: []DueRoom{{Room: 6, Alarm: -1}}}.Append(nil),
		"alarm after 9999": ScanPage{Done: true, Due: []DueRoom{{Room: 6, Alarm: maxAlarmTime + 1}}}.Append(nil),
	} {
		if got, err := DecodeScanPage(page, 5); err == nil {
			t.Errorf("%s: decoded %+v", name, got)
		}
	}
}

func FuzzScanPage(f *testing.F) {
	f.Add(samplePage.Append(nil), uint64(2))
	f.Fuzz(func(t *testing.T, data []byte, from uint64) {
		page, err := DecodeScanPage(data, RoomID(from))
		if err != nil {
			return
		}
		if again, err := DecodeScanPage(page.Append(nil), RoomID(from)); err != nil || !reflect.DeepEqual(again, page) || len(page.Due) > MaxDueRooms {
			t.Errorf("%+v comes back as %+v, %v", page, again, err)
		}
	})
}
