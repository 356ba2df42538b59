package adminapi

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// A node of 0.4.0 would ignore the room, and let the token into all rooms.
func TestTokenForOneRoomWaitsForItsFeatureLevel(t *testing.T) {
	table, app := placement.New(), wire.AppIDOf("secret")
	apply := func(c placement.Command) {
		results, err := table.Apply(table.Index()+1, placement.AppendEntry(nil, c), nil)
		if err != nil || results[0].Outcome != placement.Done {
			t.Fatalf("%T: %v, %v", c, results, err)
		}
	}
	apply(&placement.Form{Generation: 1})
	apply(&placement.OpenLease{NodeID: "n1", Level: placement.MaxLevel})
	apply(&placement.RaiseLevel{Level: 4})
	if err := checkTokenRoom(table, app, ""); err != nil {
		t.Errorf("a token for all rooms at level 4: %v", err)
	}
	err := checkTokenRoom(table, app, "plan")
	if failure, ok := errors.AsType[*admin.Failure](err); !ok || failure.Code != admin.NotYet.Name {
		t.Errorf("a token for one room at level 4: got %v, want %s", err, admin.NotYet.Name)
	}
	apply(&placement.RaiseLevel{Level: 5})
	if err := checkTokenRoom(table, app, "plan"); err != nil {
		t.Errorf("a token for one room at level 5: %v", err)
	}
}
