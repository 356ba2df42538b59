package ratelimit

import "testing"

func TestEveryAppHasAShareOfATable(t *testing.T) {
	const capacity = 100_000
	used := 0
	for i, app := range []struct {
		listed bool
		want   int
	}{{false, 45_000}, {false, 100}, {true, 44_900}, {false, 0}, {true, 100}, {true, 100}} {
		ofApp := 0
		for (Share{Capacity: capacity, Used: used, OfApp: ofApp, Listed: app.listed}).HasRoom() {
			used, ofApp = used+1, ofApp+1
		}
		if ofApp != app.want {
			t.Errorf("app %d has %d entries, want %d", i, ofApp, app.want)
		}
	}
	if (Share{Capacity: capacity, Used: capacity, Listed: true}).HasRoom() {
		t.Error("a full table has room")
	}
}
