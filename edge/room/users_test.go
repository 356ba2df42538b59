package room

import (
	"slices"
	"testing"
)

func TestUserIndexListsTheRemainingSessionsNewestFirst(t *testing.T) {
	for _, c := range []struct{ removed, want []int }{
		{nil, []int{2, 1, 0}}, {[]int{0}, []int{2, 1}}, {[]int{1}, []int{2, 0}}, {[]int{2}, []int{1, 0}}, {[]int{1, 2, 0}, nil},
	} {
		var users userIndex
		var sessions [3]Session
		for i := range sessions {
			sessions[i].Info.User = "ann"
			sessions[i].index = i
			users.add(&sessions[i])
		}
		for _, i := range c.removed {
			users.remove(&sessions[i])
		}
		var got []int
		for s := users["ann"]; s != nil; s = s.next {
			got = append(got, s.index)
		}
		if !slices.Equal(got, c.want) || len(users) != min(len(c.want), 1) {
			t.Errorf("without %v: got %v in %d entries, want %v", c.removed, got, len(users), c.want)
		}
	}
}
