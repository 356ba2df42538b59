package recent

import (
	"container/list"

	"github.com/trunkline-edge/trunkline/wire"
)

// A Group, 0 or 1, names one of the two lists in Rooms. The caller gives each a meaning, and so decides which kind of room goes first.
type Group uint8

// Rooms has a record of type R for each room of one app. Each room is in one of two Groups, which are ordered by when their rooms were last
// touched, so that the oldest can be dropped. The zero value is empty, and must not be copied after its first use.
type Rooms[R any] struct {
	byID   map[wire.RoomID]*entry[R] // nil before the first room
	groups [2]list.List              // of *entry[R], least recently touched first
}

type entry[R any] struct {
	id      wire.RoomID
	element *list.Element // in one of the groups
	record  R
}

// All iterates over the rooms and their records, in no particular order.
func (s *Rooms[R]) All(yield func(wire.RoomID, *R) bool) {
	for id, e := range s.byID {
		if !yield(id, &e.record) {
			return
		}
	}
}

// Len returns the number of rooms in both groups together.
func (s *Rooms[R]) Len() int { return len(s.byID) }

// GroupLen returns the number of rooms in one group.
func (s *Rooms[R]) GroupLen(group Group) int { return s.groups[group].Len() }

// Find returns a room's record, or nil.
func (s *Rooms[R]) Find(id wire.RoomID) *R {
	e := s.byID[id]
	if e == nil {
		return nil
	}
	return &e.record
}

// FindOrAdd returns a room's record. A new room gets a zero record, and becomes the newest room of group 0.
func (s *Rooms[R]) FindOrAdd(id wire.RoomID) (record *R, isNew bool) {
	if known := s.Find(id); known != nil {
		return known, false
	}

	if s.byID == nil {
		s.byID = make(map[wire.RoomID]*entry[R])
	}
	e := &entry[R]{id: id}
	e.element = s.groups[0].PushBack(e)
	s.byID[id] = e
	return &e.record, true
}

// Touch moves a room to the given group, as its newest room. The room must have a record.
func (s *Rooms[R]) Touch(id wire.RoomID, group Group) {
	e := s.byID[id]
	for i := range s.groups {
		s.groups[i].Remove(e.element) // Remove ignores an element of another list
	}
	e.element = s.groups[group].PushBack(e)
}

// DropOldest removes the least recently touched room of a group, and returns its record. The group must not be empty.
func (s *Rooms[R]) DropOldest(group Group) *R {
	rooms := &s.groups[group]
	e := rooms.Remove(rooms.Front()).(*entry[R])
	delete(s.byID, e.id)
	return &e.record
}
