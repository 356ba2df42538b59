package distance

import (
	"slices"
	"testing"
	"time"
)

func TestRegionsThatAreAlmostEquallyNearShareTheRooms(t *testing.T) {
	m := Map{}
	m.Add("fra", "ams", 900*time.Millisecond)
	m.Add("ams", "fra", 8*time.Millisecond)
	m.Add("fra", "zrh", 10*time.Millisecond)
	m.Add("fra", "iad", 90*time.Millisecond)
	if got := m.Nearest("fra", []string{"iad", "zrh", "ams", "unmeasured"}); !slices.Equal(got, []string{"zrh", "ams"}) {
		t.Errorf("got %v", got)
	}
}
