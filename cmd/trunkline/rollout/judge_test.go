package rollout

import (
	"testing"
	"time"
)

func TestOnlyARecentFailureExcusesARoom(t *testing.T) {
	j := newJudge(nil, nil, Config{})
	for _, c := range []struct {
		handler string
		age     time.Duration
		want    bool
	}{
		{"every", 30 * time.Second, true},
		{"every", 6 * time.Minute, false},
		{"alarm", 6 * time.Minute, true},
		{"post", 6 * time.Minute, true},
		{"alarm", 11 * time.Minute, false},
		{"post", 11 * time.Minute, false},
		{"", 0, false},
	} {
		if got := j.isRecent(c.handler, j.began.Add(-c.age)); got != c.want {
			t.Errorf("a failure of %q that is %v old: got %t, want %t", c.handler, c.age, got, c.want)
		}
	}
}

func TestFailureNamesTheFunction(t *testing.T) {
	failure := Failure{Room: "7", BackendName: "new", Handler: "do", Function: "match.view"}
	if got := failure.Error(); got != `match.view (handler "do") of room 7 has failed on backend "new", whose log has the error` {
		t.Error(got)
	}
}
