package live

import (
	"cmp"

	"github.com/trunkline-edge/trunkline/admin"
)

type roomKey struct{ app, room string }

// roomNames has the names of the rooms of some observations. A name must not vanish while its node is silent.
type roomNames map[roomKey]string

func namesOf(observations ...[]admin.Room) roomNames {
	names := roomNames{}
	for _, rooms := range observations {
		for _, room := range rooms {
			key := roomKey{room.App, room.Room}
			names[key] = cmp.Or(room.Name, names[key])
		}
	}
	return names
}

func (n roomNames) fillIn(rooms []admin.Room) {
	for i, room := range rooms {
		rooms[i].Name = n[roomKey{room.App, room.Room}]
	}
}
