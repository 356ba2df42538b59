package placement

import "github.com/trunkline-edge/trunkline/wire"

// RoomsLeft returns how many more rooms an app may have, and the app's room limit. counted reports whether room already counts against that
// limit because it has a reminder. The limit of an unknown app is 0.
func (t *Table) RoomsLeft(app wire.AppID, room wire.RoomID) (left, limit int, counted bool) {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	if e == nil {
		return 0, 0, false
	}
	return e.roomLimit() - e.rooms - e.resting, e.roomLimit(), e.reminders[room] != 0
}
