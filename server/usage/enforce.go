package usage

import (
	"bytes"
	"errors"
	"math"
	"math/bits"
	"slices"
	"time"

	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// dayBudgetDivisor divides the file's size into the budget for the events of one app and day.
	dayBudgetDivisor = 16
	maxHalvings      = 20
	// fillPercent leaves room for bbolt's copies of changed pages.
	fillPercent = 75
)

// halvings returns N if the log keeps one of 2^N users on the day.
func (t tx) halvings(app wire.AppID, day uint64) (halvings int) {
	for r := range t.records(app, kindHalvings, day, day) {
		halvings = max(halvings, int(r.Data[0]))
	}
	return min(halvings, maxHalvings)
}

func isKept(hash uint64, halvings int) bool { return bits.TrailingZeros64(hash) >= halvings }

// deletedAt returns the time of the latest deletion whose At is in the range, or 0.
func (t tx) deletedAt(app wire.AppID, k kind, from, to uint64) (at uint64) {
	for r := range t.records(app, k, from, to) {
		at = max(at, numberOf(r.Data))
	}
	return at
}

// filter returns the data of a record without the parts that halvings and deletions exclude. It returns nil if nothing is left.
func (t tx) filter(r record) []byte {
	switch r.Kind {
	case kindDeletedUser, kindDeletedApp, kindRun:
		return r.Data
	}
	if r.At <= t.deletedAt(r.App, kindDeletedApp, 0, 0) {
		return nil
	}
	hasDeletions := t.group(r.App, kindDeletedUser) != nil
	if r.Kind == kindUsers && hasDeletions {
		from, s, _ := decodeSample(r.Data)
		s.hashes = slices.DeleteFunc(s.hashes, func(hash uint32) bool {
			return r.At <= t.deletedAt(r.App, kindDeletedUser, uint64(hash)<<32, uint64(hash)<<32|math.MaxUint32)
		})
		return s.encode(from)
	}
	if halvings := t.halvings(r.App, dayOf(r.At)); r.Kind == kindEvents && (hasDeletions || halvings > 0) {
		var kept encoder
		for e := range decodeEvents(r.Data) {
			if isKept(e.hash, halvings) && (!hasDeletions || nanosOf(e.Time) > t.deletedAt(r.App, kindDeletedUser, e.hash, e.hash)) {
				e.encode(&kept)
			}
		}
		return kept.b
	}
	return r.Data
}

// enforce applies new rules, halves the users of each day that the written records have taken over its budget, and trims the file.
func (s *store) enforce(written []record) error {
	for {
		if err := s.applyRules(); err != nil {
			return err
		}
		var raised *record
		err := s.view(func(t tx) error {
			for _, r := range written {
				day := dayOf(r.At)
				if r.Kind != kindEvents || int64(numberOf(t.Bucket(bucketDays).Get(keyOf(r.App[:], day)))) <= s.maxBytes/dayBudgetDivisor {
					continue
				}
				if halvings := t.halvings(r.App, day); halvings < maxHalvings {
					raised = &record{App: r.App, Kind: kindHalvings, At: day, Data: []byte{byte(halvings + 1)}}
				}
			}
			return nil
		})
		if err != nil || raised == nil {
			return errors.Join(err, s.trim(s.maxBytes*fillPercent/100))
		}
		if err := s.updateOrTrim(func(t tx) error { return s.accept(t, *raised) }); err != nil {
			return err
		}
	}
}

// applyRules filters the records that were stored before a halving or a deletion. It continues after a crash.
func (s *store) applyRules() error {
	for {
		var rule []byte
		err := s.view(func(t tx) error {
			key, _ := t.Bucket(bucketRules).Cursor().First()
			rule = bytes.Clone(key)
			return nil
		})
		if err != nil || rule == nil {
			return err
		}
		app, k := parseGroup(rule)
		at := numberOf(rule[groupSize:])
		kinds, from, to, containing := []kind{kindEvents}, uint64(0), uint64(math.MaxUint64), []byte(nil)
		switch k {
		case kindHalvings:
			from, to = at, at+uint64(day)-1
		case kindDeletedUser:
			kinds, containing = []kind{kindEvents, kindUsers}, keyOf(nil, at)
		case kindDeletedApp:
			kinds = dataKinds
		}
		for _, k := range kinds {
			err = errors.Join(err, s.rewrite(app, k, from, to, func(t tx, r record) []byte {
				if k == kindEvents && !bytes.Contains(r.Data, containing) {
					return r.Data
				}
				return t.filter(r)
			}))
		}
		if err == nil {
			err = s.updateOrTrim(func(t tx) error { return t.Bucket(bucketRules).Delete(rule) })
		}
		if err != nil {
			return err
		}
	}
}

// rewrite replaces the data of the records in a range with the result of f, in small transactions.
func (s *store) rewrite(app wire.AppID, k kind, from, to uint64, f func(tx, record) []byte) error {
	for more := true; more; {
		var changed []record
		size := int64(0)
		more = false
		err := s.view(func(t tx) error {
			for r := range t.records(app, k, from, to) {
				if more = size >= s.batchBytes(); more {
					from = r.At
					break
				}
				if data := f(t, r); !bytes.Equal(data, r.Data) {
					size += int64(len(r.Data) + recordOverhead)
					r.Data = bytes.Clone(data)
					changed = append(changed, r)
				}
			}
			return nil
		})
		if err == nil && len(changed) > 0 {
			err = s.updateOrTrim(func(t tx) error { return t.putAll(changed) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t tx) putAll(records []record) error {
	for _, r := range records {
		if err := t.put(r); err != nil {
			return err
		}
	}
	return nil
}

// updateOrTrim runs f. If the file is full, it deletes old records and retries.
func (s *store) updateOrTrim(f func(tx) error) (err error) {
	for range 4 {
		if err = s.update(f); !errors.Is(err, bolterrors.ErrMaxSizeReached) {
			return err
		}
		if err := s.trim(s.usedBytes() - 4*s.batchBytes()); err != nil {
			return err
		}
	}
	return err
}

func (s *store) usedBytes() (size int64) {
	_ = s.view(func(t tx) error { // a damaged file counts as empty
		size = t.Size() - int64(s.db.Stats().FreeAlloc)
		return nil
	})
	return size
}

var (
	dataKinds = []kind{kindEvents, kindMinute, kindHour, kindUsers, kindDay, kindHalvings}
	// trimOrder lists the kinds in the order in which trim deletes them.
	trimOrder = slices.Concat(dataKinds, []kind{kindDeletedUser, kindDeletedApp})
)

// trim deletes the oldest records of the largest app until the file's content is at most target bytes.
func (s *store) trim(target int64) error {
	for more := true; more && s.usedBytes() > target; {
		err := s.update(func(t tx) error {
			app, k := t.nextToTrim()
			var oldest []record
			size := int64(0)
			for r := range t.records(app, k, 0, math.MaxUint64) {
				if size >= s.batchBytes()/2 && r.At != oldest[len(oldest)-1].At {
					break
				}
				size += int64(len(r.Data) + recordOverhead)
				r.Data = nil
				oldest = append(oldest, r)
			}
			if more = len(oldest) > 0; !more {
				return nil
			}
			at := max(oldest[len(oldest)-1].At, t.trimmedUntil(app, k))
			return errors.Join(t.putAll(oldest), t.Bucket(bucketTrimmed).Put(groupOf(app, k), keyOf(nil, at)))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t tx) trimmedUntil(app wire.AppID, k kind) uint64 {
	return numberOf(t.Bucket(bucketTrimmed).Get(groupOf(app, k)))
}

// nextToTrim returns the largest app, and its first kind that is larger than all later kinds together.
func (t tx) nextToTrim() (largest wire.AppID, next kind) {
	var largestSize uint64
	for _, app := range t.apps(wire.AppID{}) {
		size, first := uint64(0), kind(0)
		for _, k := range slices.Backward(trimOrder) {
			if group := t.group(app, k); group != nil {
				if group.Sequence() > size {
					first = k
				}
				size += group.Sequence()
			}
		}
		if size > largestSize {
			largest, next, largestSize = app, first, size
		}
	}
	return largest, next
}

// expire deletes the records that have exceeded their retention.
func (s *store) expire(now time.Time) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	var apps []wire.AppID
	err := s.view(func(t tx) error {
		apps = append(t.apps(wire.AppID{}), wire.AppID{})
		return nil
	})
	for _, app := range apps {
		for k, retention := range map[kind]time.Duration{
			kindMinute: minuteStep.retention, kindHour: hourStep.retention, kindDay: dayStep.retention, kindUsers: dayStep.retention,
			kindEvents: eventRetention, kindHalvings: eventRetention + day, kindRun: 2 * dayStep.retention,
		} {
			err = errors.Join(err, s.rewrite(app, k, 0, nanosOf(now.Add(-retention-time.Hour)), func(tx, record) []byte { return nil }))
		}
	}
	return errors.Join(err, s.applyRules())
}
