package sdk

import (
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
)

func TestStoreKeepsOnlyARoomThatWasCreated(t *testing.T) {
	for name, c := range map[string]struct {
		unborn, accepted, canceled bool
		want                       commit.Ending
	}{
		"evicted during its load":       {want: commit.KeepLastCommit},
		"loaded":                        {accepted: true, want: commit.KeepChanges},
		"evicted during its creation":   {unborn: true, want: commit.Discard},
		"created":                       {unborn: true, accepted: true, want: commit.KeepChanges},
		"created after the node's wait": {unborn: true, accepted: true, canceled: true, want: commit.Discard},
	} {
		l := lifecycle{unborn: c.unborn}
		l.begin()
		l.createCanceled.Store(c.canceled)
		if c.accepted {
			l.activate()
		}
		l.leave(phaseGone)
		revived := l.activate()
		if revived || l.ctx.Err() == nil {
			t.Errorf("%s: the room has not left for good", name)
		}
		if got := l.ending(c.accepted); got != c.want {
			t.Errorf("%s: the ending is %d, want %d", name, got, c.want)
		}
	}
}
