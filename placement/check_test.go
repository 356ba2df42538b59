package placement

import (
	"fmt"
	"reflect"

	"github.com/trunkline-edge/trunkline/wire"
)

// checkInvariants verifies the table's counters and indexes against its contents.
func (c *tableState) checkInvariants() error {
	rows, rooms, perBackend, taints := 0, map[uint32]int{}, map[uint32]int{}, map[uint32]int{}
	for i := range c.shards {
		s, used := &c.shards[i], 0
		s.block.Load().forEachRow(func(r storedRow) {
			used++
			rooms[r.app]++
			perBackend[r.backend]++
			if r.taint != 0 {
				taints[r.taint]++
			}
		})
		if used != s.used {
			return fmt.Errorf("shard %d has %d rows and counts %d", i, used, s.used)
		}
		rows += used
	}
	if rows != c.rows {
		return fmt.Errorf("%d rows, counted %d", rows, c.rows)
	}
	for slot, n := range c.rowCounts {
		if n != perBackend[uint32(slot)] {
			return fmt.Errorf("backend slot %d has %d rows, counted %d", slot, perBackend[uint32(slot)], n)
		}
	}
	for backendName, ref := range c.taintRefs {
		if taints[ref.slot] != ref.rows || ref.rows == 0 || *c.taints.get(ref.slot) != backendName {
			return fmt.Errorf("taint %q has %d rows, counted %d", backendName, taints[ref.slot], ref.rows)
		}
	}
	live, gone := map[wire.AppID]int{}, map[wire.AppID]int{}
	for id, slot := range c.byID {
		inst := c.backends.get(slot)
		switch {
		case inst == nil || inst.ID != id:
			return fmt.Errorf("backend %d is not in its slot", id)
		case inst.Gone && perBackend[slot] == 0:
			return fmt.Errorf("backend %d is gone, has no rows and is remembered", id)
		case inst.Gone:
			gone[inst.App]++
		case c.byName[keyOf(inst)] != slot:
			return fmt.Errorf("backend %d is not found by its name", id)
		default:
			live[inst.App]++
		}
	}
	if err := c.checkRequests(); err != nil {
		return err
	}
	if err := c.checkRecords(); err != nil {
		return err
	}
	idle, apps, listed := 0, 0, newListedApps()
	for _, e := range c.apps.values() {
		if e == nil {
			continue
		}
		apps++
		listed.add(e)
		if e.idleSince != 0 {
			idle++
		}
		if e.rooms != rooms[e.slot] || len(e.live) != live[e.id] || e.gone != gone[e.id] || c.appIndex.find(e.id) != e {
			return fmt.Errorf("app %s: %d rooms, %d live, %d gone do not match", e.id, e.rooms, len(e.live), e.gone)
		}
		resting := 0
		for room := range e.reminders {
			if _, _, hasRow := c.findRow(e.id, room); !hasRow {
				resting++
			}
		}
		for room, times := range e.retries {
			if times.Retry <= 0 || e.reminders[room] != times.Earliest() {
				return fmt.Errorf("app %s: room %s has the times %+v and the reminder %d", e.id, room, times, e.reminders[room])
			}
		}
		if resting != e.resting || e.deleting && len(e.reminders) > 0 {
			return fmt.Errorf("app %s: %d of %d reminders have no row, counted %d", e.id, resting, len(e.reminders), e.resting)
		}
		if e.isUnused() && (e.deleting || e.idleSince == 0) {
			return fmt.Errorf("app %s: nothing is left of it and it is not forgotten", e.id)
		}
	}
	if !reflect.DeepEqual(listed, c.listed) {
		return fmt.Errorf("the listed apps are %v, indexed %v", listed, c.listed)
	}
	if idle != c.idleApps || apps != c.appIndex.live {
		return fmt.Errorf("%d idle of %d apps, counted %d of %d", idle, apps, c.idleApps, c.appIndex.live)
	}
	return nil
}

func (c *tableState) checkRecords() error {
	bytes := 0
	for name, r := range c.records {
		bytes += len(name) + len(r.Data)
	}
	if bytes != c.recordBytes || bytes > MaxRecordBytes || len(c.records) > MaxRecords {
		return fmt.Errorf("%d records have %d bytes, counted %d", len(c.records), bytes, c.recordBytes)
	}
	for name, lease := range c.locks {
		if c.leaseIndex(lease) < 0 {
			return fmt.Errorf("ended lease %d has lock %q", lease, name)
		}
	}
	return nil
}

func (c *tableState) checkRequests() error {
	for lease, q := range c.requests {
		if c.leaseIndex(lease) < 0 {
			return fmt.Errorf("requests of ended lease %d are remembered", lease)
		}
		bytes, last := 0, q.maxEvicted
		for _, m := range q.list {
			if m.counter <= last {
				return fmt.Errorf("lease %d remembers request %d after %d", lease, m.counter, last)
			}
			last, bytes = m.counter, bytes+len(m.results)
		}
		if bytes != q.bytes || bytes > maxResultBytes || len(q.list) > MaxRequests {
			return fmt.Errorf("lease %d remembers %d requests of %d bytes, counted %d", lease, len(q.list), bytes, q.bytes)
		}
	}
	return nil
}
