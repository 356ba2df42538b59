package placement

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/wire"
)

// appIndex is a hash table of apps with one writer and lock-free readers. Removed apps stay as tombstones until the next
// rebuild.
type appIndex struct {
	buckets atomic.Pointer[[]atomic.Pointer[appEntry]]
	used    int // occupied positions, including tombstones
	live    int
}

func (d *appIndex) hash(id wire.AppID) uint64 {
	return binary.LittleEndian.Uint64(id[:]) * 0x9e3779b97f4a7c15
}

func (d *appIndex) find(id wire.AppID) *appEntry {
	p := d.buckets.Load()
	if p == nil {
		return nil
	}

	places := *p
	mask := uint64(len(places) - 1)
	for i := d.hash(id) >> 32; ; i++ {
		e := places[i&mask].Load()
		if e == nil {
			return nil
		}
		if e.hasID(&id) && !e.removed.Load() {
			return e
		}
	}
}

// hasID reports whether e.id equals id. Comparing word by word makes Lookup measurably faster than comparing arrays.
func (e *appEntry) hasID(id *wire.AppID) bool {
	le := binary.LittleEndian
	return e.key == le.Uint64(id[:8]) && le.Uint64(e.id[8:16]) == le.Uint64(id[8:16]) &&
		le.Uint64(e.id[16:24]) == le.Uint64(id[16:24]) && le.Uint64(e.id[24:]) == le.Uint64(id[24:])
}

func (d *appIndex) add(e *appEntry) {
	p := d.buckets.Load()
	if p == nil || 2*(d.used+1) > len(*p) {
		d.rebuild()
		p = d.buckets.Load()
	}
	d.insert(*p, e)
	d.used++
	d.live++
}

func (d *appIndex) insert(places []atomic.Pointer[appEntry], e *appEntry) {
	mask := uint64(len(places) - 1)
	i := d.hash(e.id) >> 32
	for places[i&mask].Load() != nil {
		i++
	}
	places[i&mask].Store(e)
}

// rebuild rehashes the live apps into new buckets, dropping tombstones. The number of apps can then double before the next
// rebuild.
func (d *appIndex) rebuild() {
	size := 16
	for size < 4*(d.live+1) {
		size *= 2
	}

	places := make([]atomic.Pointer[appEntry], size)
	if p := d.buckets.Load(); p != nil {
		for i := range *p {
			if e := (*p)[i].Load(); e != nil && !e.removed.Load() {
				d.insert(places, e)
			}
		}
	}
	d.used = d.live
	d.buckets.Store(&places)
}

// remove turns an app's entry into a tombstone. Concurrent readers then discard any rows that they found under the app's
// slot.
func (d *appIndex) remove(e *appEntry) {
	e.removed.Store(true)
	d.live--
}

// slots stores pointers in numbered slots, starting at 1, so that a row needs only 32 bits per reference. One goroutine writes, and get is
// lock-free. Numbers are reused, and may differ between replicas.
type slots[T any] struct {
	list atomic.Pointer[[]atomic.Pointer[T]]
	free []uint32
	next uint32
}

func (s *slots[T]) get(i uint32) *T {
	list := s.list.Load()
	if list == nil || int(i) >= len(*list) {
		return nil
	}
	return (*list)[i].Load()
}

func (s *slots[T]) add(v *T) uint32 {
	if n := len(s.free); n > 0 {
		i := s.free[n-1]
		s.free = s.free[:n-1]
		s.set(i, v)
		return i
	}
	s.next++
	if list := s.list.Load(); list == nil || int(s.next) >= len(*list) {
		s.grow()
	}
	s.set(s.next, v)
	return s.next
}

// grow copies the slots into a list of twice the size, at least 16, and publishes it. Concurrent readers may finish with the old list.
func (s *slots[T]) grow() {
	var old []atomic.Pointer[T]
	if list := s.list.Load(); list != nil {
		old = *list
	}
	grown := make([]atomic.Pointer[T], max(16, 2*len(old)))
	for i := range old {
		grown[i].Store(old[i].Load())
	}
	s.list.Store(&grown)
}

func (s *slots[T]) set(i uint32, v *T) { (*s.list.Load())[i].Store(v) }

func (s *slots[T]) drop(i uint32) {
	s.set(i, nil)
	s.free = append(s.free, i)
}

// values returns all values by slot number, with nil for empty slots.
func (s *slots[T]) values() []*T {
	out := make([]*T, s.next+1)
	for i := range out {
		out[i] = s.get(uint32(i))
	}
	return out
}
