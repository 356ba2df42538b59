package sdk

import "testing"

// An application's unit tests call its Load handler with a zero Room.
func TestZeroRoomHasNothingSaved(t *testing.T) {
	if saved := new(Room).Saved(); saved != nil {
		t.Errorf("got %q, want nil", saved)
	}
}
