package ratelimit

import "testing"

func TestEveryAppHasAShareOfATable(t *testing.T) {
	const capacity = 100_000
	used := 0
	for i, app := range []struct {
		listed bool
		want   int
	}{{false, 45_000}, {false, 100}, {true, 44_900}, {false, 0}, {true, 100}, {true, 100}} {
		held := 0
		for (Share{Capacity: capacity, Used: used, Held: held, Listed: app.listed}).HasRoom() {
			used, held = used+1, held+1
		}
		if held != app.want {
			t.Errorf("app %d has %d entries, want %d", i, held, app.want)
		}
	}
	if (Share{Capacity: capacity, Used: capacity, Listed: true}).HasRoom() {
		t.Error("a full table has room")
	}
}
