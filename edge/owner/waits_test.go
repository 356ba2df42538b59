package owner

import (
	"testing"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestAStallNeedsItsRoomsAssignment(t *testing.T) {
	assigned := room.Row{Backend: 1, Node: 1, Epoch: 5}
	for name, c := range map[string]struct {
		atReport, later room.Row
		isNews          bool
		kept            int
	}{
		"the room stays":    {assigned, assigned, true, 1},
		"the room leaves":   {assigned, room.Row{}, true, 0},
		"another epoch":     {room.Row{Backend: 1, Node: 1, Epoch: 6}, assigned, false, 0},
		"another backend's": {room.Row{Backend: 2, Node: 1, Epoch: 5}, assigned, false, 0},
	} {
		row := c.atReport
		s := stallReports{conn: &backendConn{TunnelID: TunnelID{Backend: 1}, rowOf: func(room.Key) room.Row { return row }}}
		isNews := s.set(7, room.Stall{Epoch: 5, Reason: wire.WaitCongested})
		row = c.later
		s.forgetFormerRooms()
		if kept := len(s.rooms.All()); isNews != c.isNews || kept != c.kept {
			t.Errorf("%s: news %v and %d kept, want %v and %d", name, isNews, kept, c.isNews, c.kept)
		}
	}
}
