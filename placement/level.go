package placement

import (
	"errors"
	"fmt"
)

// MaxLevel is the highest feature level that this version supports. A table's level determines its allowed commands and its
// snapshot format. CONTRIBUTING.md describes how to add a level.
//
//	1: version 0.1.0
//	2: backend versions, bans, moves, rooms that follow their players, resending to clients, reasons for a backend's end,
//	   and revocations that wait for the lease
//	3: apps whose rooms end with their backend, the public keys of secrets from format 1, changes of the profile,
//	   HTTP requests to rooms, the host names of apps, and the reminders of alarms
//	4: the stores of backends and apps, the version and store of a released room, canceled reminders, and the body limit and
//	   compression of apps
//	5: the homes of rooms, creates with one commit, and the address of a creator
//	6: the time of a retry in a reminder, the shorter leases of MultiRegion, and the origins that may frame a route's rooms
//	7: standby backends, the rollout of each app, and the scans of stores
//	8: the generation of each app's store, and the faults of backends' stores
const MaxLevel = 8

// MinLevel is the lowest feature level at which a node runs, which is that of the previous release. The leader raises an older table to
// it before any node joins. Only that conversion and this package, which replays old logs and snapshots, consider the lower levels.
const MinLevel = 7

// ErrLevel is returned for an intact log or snapshot with an unsupported feature level.
var ErrLevel = errors.New("this version of Trunkline is too old")

// CheckLevel returns an error that wraps ErrLevel if level exceeds known, the highest level that the caller supports.
func CheckLevel(level, known uint16) error {
	if level <= known {
		return nil
	}
	return fmt.Errorf("%w: cluster is at feature level %d, but this version supports at most %d; "+
		"install a newer version (see docs/operations/upgrade.md)", ErrLevel, level, known)
}

// Level returns the table's feature level, which starts at 1 and never decreases.
func (t *Table) Level() uint16 {
	c, done := t.readLock()
	defer done()
	return c.level
}

// RaiseLevel is the command that raises the table's feature level. A node that does not support the new level fails to apply the entry. The
// outcome is Stale unless the level increases. When a MultiRegion cluster with open leases reaches ShortLeasesLevel, its profile becomes
// ShorteningLeases.
type RaiseLevel struct{ Level uint16 }

func (*RaiseLevel) Kind() Kind { return KindRaiseLevel }

func (l *RaiseLevel) layout(c *codec) { c.u16(&l.Level) }

func (l *RaiseLevel) apply(c *tableState, _ uint64) Result {
	if l.Level <= c.level {
		return Result{Outcome: Stale}
	}
	shortensLeases := c.level < ShortLeasesLevel && l.Level >= ShortLeasesLevel && c.cluster.Profile == MultiRegion
	if shortensLeases && len(c.leases) > 0 {
		c.cluster.Profile = ShorteningLeases
	}
	c.level = l.Level
	return Result{Outcome: Done}
}
