package sdk

import (
	"slices"
	"testing"
)

func TestEachChannelLearnsOfALostMessageOnce(t *testing.T) {
	var lost lostMessages
	for _, seq := range []uint64{0, 2, 2, 5} {
		lost.add(seq)
	}
	for _, step := range []struct {
		acked, binds uint64
		want         []uint64
	}{{1, 1, nil}, {3, 1, []uint64{2}}, {4, 1, nil}, {5, 1, []uint64{5}}, {6, 2, []uint64{2, 5}}} {
		if got := lost.takeDue(step.acked, step.binds); !slices.Equal(got, step.want) {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}
