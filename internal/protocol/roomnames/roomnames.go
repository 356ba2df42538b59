// Package roomnames remembers the names of rooms, so that people need not read IDs. An ID is a hash of its name, and the table has only
// the ID. A node therefore knows just the names that its own callers, or those of its backends, have used.
//
// Names are for display only: nothing may decide on access by them. The package starts no goroutines.
package roomnames

import (
	"cmp"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"github.com/trunkline-edge/trunkline/wire"
)

// generationSize is the capacity of each of a Directory's two maps for the names of rooms that are no longer in use. When the newer map is
// full, it replaces the older one, whose names are forgotten.
const generationSize = 20_000

// Directory has the name of each room that is in use on a node, and of the rooms that were used last. It is safe for concurrent use,
// and calls nothing under its lock. The zero value is empty, and a nil Directory knows no name.
type Directory struct {
	mu       sync.Mutex
	held     map[key]string // the rooms between Hold and Release
	released map[key]string // at most generationSize
	older    map[key]string // what released had when it was last full
}

type key struct {
	app uint64 // the hash of the app's ID
	id  wire.RoomID
}

// Hold records the name of a room that is in use. The directory does not evict that name before Release.
func (d *Directory) Hold(app wire.AppID, id wire.RoomID, name string) {
	if d == nil {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.held == nil {
		d.held = map[key]string{}
	}
	d.held[key{app.Hash(), id}] = name
}

// Release moves a room's name from the rooms in use to those used last. It stays known there until the names of later rooms displace it.
func (d *Directory) Release(app wire.AppID, id wire.RoomID) {
	if d == nil {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	k := key{app.Hash(), id}
	name, isHeld := d.held[k]
	if !isHeld {
		return
	}
	delete(d.held, k)

	if d.released == nil || len(d.released) == generationSize {
		d.older = d.released
		d.released = map[key]string{}
	}
	d.released[k] = name
}

// Name returns the name of an app's room, or "" if the directory does not know it.
func (d *Directory) Name(app wire.AppID, id wire.RoomID) string {
	if d == nil {
		return ""
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	k := key{app.Hash(), id}
	return cmp.Or(d.held[k], d.released[k], d.older[k])
}

// NameByText returns a room's name, given the IDs of the app and the room as text. It returns "" for an invalid ID or an unknown name.
func (d *Directory) NameByText(app, id string) string {
	appID, appErr := wire.ParseAppID(app)
	roomID, roomErr := wire.ParseRoomID(id)
	if appErr != nil || roomErr != nil {
		return ""
	}
	return d.Name(appID, roomID)
}

// Label returns the text for a room in a message: its name, or else its ID. It quotes a name with control characters, which could break
// the line or control a terminal.
func Label(name, id string) string {
	isControl := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) }
	if strings.ContainsFunc(name, isControl) {
		return strconv.Quote(name)
	}
	return cmp.Or(name, id)
}
