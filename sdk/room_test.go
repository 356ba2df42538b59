package sdk

import (
	"strings"
	"testing"
)

// An application's unit tests call its Load handler with a zero Room.
func TestZeroRoomHasNothingSaved(t *testing.T) {
	if saved := new(Room).Saved(); saved != nil {
		t.Errorf("got %q, want nil", saved)
	}
}

func TestZeroRoomCannotPost(t *testing.T) {
	var r Room
	for _, err := range []error{r.Post("top", nil), r.CheckPosts(OutgoingPost{Target: "top"})} {
		if err == nil || !strings.Contains(err.Error(), "needs a store") {
			t.Errorf("got %v, want an error that asks for a store", err)
		}
	}
}
