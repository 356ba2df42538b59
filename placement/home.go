package placement

import (
	"cmp"

	"github.com/trunkline-edge/trunkline/wire"
)

// HomesLevel is the feature level from which the table knows the homes of rooms.
const HomesLevel = 5

// Home is the region in which a room belongs, together with who has chosen it. The room runs elsewhere while that region has no backend
// for it.
type Home struct {
	Region string // empty if the table knows none
	Source HomeSource
}

// HomeSource says whether a room's home region follows from its players, was named by a create or first join, or was set by an operator.
type HomeSource uint8

// These are the valid values of Home.Source.
const (
	HomeOfPlayers  HomeSource = iota // most players are there, or the room was first asked for there
	HomeNamed                        // the room's create or first join has named the region
	HomeOfOperator                   // an operator has moved the room there
)

func (h *Home) layout(c *codec) {
	c.text(&h.Region, MaxRegion).u8((*uint8)(&h.Source), uint8(HomeOfOperator))
}

// Asker says whether a new player, a returning player or no player at all waits for a room that needs a backend.
type Asker uint8

// These are the kinds of askers. If several kinds wait for a room, the node reports the highest value.
const (
	NoPlayer        Asker = iota // only requests, an alarm or a create
	NewPlayer                    // a session that has not reached the room yet
	ReturningPlayer              // a session that the room had on its last backend
)

// Ask has the hints for a room's region that a node sends when it asks for a backend for the room: who waits for the room, from which
// region, and which home was named.
type Ask struct {
	AskerRegion string
	NamedHome   string // the region that the asker names as the room's home, or empty
	Asker       Asker
}

// Home returns the home of a room, whether or not the room has a row. That is its recorded home, or else the region of its row's backend,
// or else the zero Home.
func (t *Table) Home(app wire.AppID, room wire.RoomID) Home {
	c, done := t.readLock()
	defer done()
	e, row, hasRow := c.findRow(app, room)
	switch {
	case e == nil:
		return Home{}
	case hasRow:
		return c.homeOf(e, row).folded()
	}
	return e.homes[room].folded()
}

// homeOf returns the home of a room with a row. If the room has no home record, its home is the region of its backend.
func (c *tableState) homeOf(e *appEntry, row storedRow) Home {
	return cmp.Or(e.homes[row.room].Home, Home{Region: c.backends.get(row.backend).Region})
}

// Destination returns the region in which a room should get its next backend, and the home that the room then has. A room with a row goes
// to its home. A room with neither a row nor a home record goes to ask.NamedHome, or else to ask.AskerRegion. A released room goes to its
// recorded home, to the region in which it last ran, or to a region in ask, depending on ask.Asker and on who has chosen the home.
func (t *Table) Destination(app wire.AppID, room wire.RoomID, ask Ask) (region string, home Home) {
	c, done := t.readLock()
	defer done()
	region, home = c.destination(app, room, ask)
	return FoldRegion(region), home.folded()
}

func (c *tableState) destination(app wire.AppID, room wire.RoomID, ask Ask) (region string, home Home) {
	asked := Home{Region: ask.AskerRegion}
	if ask.NamedHome != "" {
		asked = Home{Region: ask.NamedHome, Source: HomeNamed}
	}

	e, row, hasRow := c.findRow(app, room)
	if e == nil {
		return asked.Region, asked
	}
	if hasRow {
		home = cmp.Or(c.homeOf(e, row), asked)
		return home.Region, home
	}

	last, remembered := e.homes[room]
	hasState := e.reminders[room] != 0 || e.memos[room].store != 0
	switch {
	case !remembered:
		return asked.Region, asked
	case ask.Asker == ReturningPlayer: // a deploy or an exception has released the room while it had players
		return last.Region, last.Home
	case ask.NamedHome != "" && (last.Source == HomeOfPlayers || !hasState): // the named home wins, unless a stored room has a chosen home
		return asked.Region, asked
	case last.Source == HomeNamed:
		return last.Region, last.Home
	case !hasState: // the room has ended with its release, and this is a new one
		return asked.Region, asked
	case last.Source == HomeOfOperator:
		return last.Region, last.Home
	case ask.Asker == NewPlayer && ask.AskerRegion == FoldRegion(last.Region): // the room may have last run elsewhere only because of an outage
		return last.Region, last.Home
	}
	return last.ranIn, last.Home
}

// KeepsHome reports whether the table would remember a room's home after its release. From HomesLevel on, it does so if the room has a home
// record or the cluster spans regions.
func (t *Table) KeepsHome(app wire.AppID, room wire.RoomID) bool {
	c, done := t.readLock()
	defer done()
	e := c.appIndex.find(app)
	return e != nil && c.keepsHome(e, room)
}

// SpansRegions reports whether the cluster's nodes are in more than one region. Nodes without a lease count too.
func (t *Table) SpansRegions() bool {
	c, done := t.readLock()
	defer done()
	return c.spansRegions()
}

func (c *tableState) spansRegions() bool {
	first := ""
	for _, node := range c.nodes {
		first = cmp.Or(first, node.Region)
		if node.Region != "" && node.Region != first {
			return true
		}
	}
	return false
}

// CreateWithHome is the command that assigns a new room to a backend as Create does, and also sets the room's home and whether it requires
// its backend's version. With the mode FirmRow, the create needs no second commit to confirm the row, and is listed as the change
// RoomCreated.
type CreateWithHome struct {
	Create
	Home            Home
	RequiresVersion bool // as after RequireVersion
}

func (*CreateWithHome) Kind() Kind { return KindCreateWithHome }

func (*CreateWithHome) NeedsLevel() uint16 { return HomesLevel }

func (n *CreateWithHome) layout(c *codec) {
	n.Create.layout(c)
	n.Home.layout(c)
	c.bool(&n.RequiresVersion)
}

func (n *CreateWithHome) apply(c *tableState, index uint64) Result {
	if c.level < HomesLevel {
		return Result{Outcome: Refused}
	}

	result := n.Create.apply(c, index)
	if result.Outcome != Done {
		return result
	}

	e, row, _ := c.findRow(n.App, n.Room)
	c.setHome(e, row, n.Home)
	if n.RequiresVersion {
		row.flags |= flagVersionRequired
		c.putRow(row)
	}

	if n.Mode == FirmRow {
		c.recordChange(Change{Kind: RoomCreated, App: n.App, Room: n.Room, Backend: n.Backend, Gen: c.backends.get(row.backend).Gen})
	}
	return result
}

// SetHome is the command that changes the home of a room. If Home has no region, the room's release will drop its home, as is right for a
// deleted room. The outcome is Stale if the row does not have Epoch, or if a HomeOfPlayers would replace a HomeNamed or a HomeOfOperator.
type SetHome struct {
	App   wire.AppID
	Room  wire.RoomID
	Epoch wire.Epoch
	Home  Home
}

func (*SetHome) Kind() Kind { return KindSetHome }

func (*SetHome) NeedsLevel() uint16 { return HomesLevel }

func (s *SetHome) layout(c *codec) { s.Home.layout(c.app(&s.App).room(&s.Room).epoch(&s.Epoch)) }

func (s *SetHome) apply(c *tableState, _ uint64) Result {
	e, row, known := c.findRow(s.App, s.Room)
	switch {
	case c.level < HomesLevel:
		return Result{Outcome: Refused}
	case !known || row.epoch != s.Epoch:
		return Result{Outcome: Stale}
	case s.Home.Region == "":
		c.endHome(e, row)
		return Result{Outcome: Done}
	case s.Home.Source == HomeOfPlayers && c.homeOf(e, row).Source != HomeOfPlayers:
		return Result{Outcome: Stale}
	}
	c.setHome(e, row, s.Home)
	return Result{Outcome: Done}
}
