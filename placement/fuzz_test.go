package placement

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// A table and its restored copy must return the same results for any entry. A rejected entry changes nothing. An accepted
// entry preserves the invariants and re-encodes to the same bytes.
func FuzzApply(f *testing.F) {
	for _, cmd := range sampleCommands() {
		f.Add(AppendEntry(nil, cmd))
	}
	w := sampleTable(f)
	node := w.table.Leases()[0].ID
	b := w.row(appA, 0)
	f.Add(AppendEntry(nil,
		&Register{App: appB, BackendName: "new", Node: node},
		&Create{App: appA, Room: 100, Backend: b.Backend},
		&MarkGone{Backend: b.Backend, Gen: 1},
		&Remove{App: appA, Room: 0, Epoch: b.Epoch},
		&DeleteApp{App: appA, Expect: 5},
	))
	f.Add(AppendEntry(nil))
	last := w.table.Leases()[2]
	f.Add(AppendEntry(nil,
		&Request{Lease: last.ID, Counter: 1}, &Create{App: appB, Room: 2, Backend: b.Backend},
		&Request{Lease: last.ID, Counter: 4}, &Create{App: appA, Room: 101, Backend: b.Backend},
		&BindNode{NodeID: last.Node, Key: keyB},
		&Revoke{NodeID: last.Node, At: 1}, &Unbind{NodeID: "n4", At: 1},
		&Recover{Generation: testGeneration + 1, Incarnation: [16]byte{2}, At: 1},
	))
	snapshot := snapshotOf(f, w.table)
	log := w.log
	f.Fuzz(func(t *testing.T, entry []byte) {
		one, two := New(), New()
		for i, e := range log {
			if _, err := one.Apply(uint64(i+1), e, nil); err != nil {
				t.Fatal(err)
			}
		}
		if err := two.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatal(err)
		}
		before := one.Snapshot().Sum()
		index := one.Index() + 1
		r1, err1 := one.Apply(index, entry, nil)
		r2, err2 := two.Apply(index, entry, nil)
		if fmt.Sprint(r1, err1) != fmt.Sprint(r2, err2) {
			t.Fatalf("one answers %v, %v, the other %v, %v", r1, err1, r2, err2)
		}
		after := one.Snapshot().Sum()
		if after != two.Snapshot().Sum() {
			t.Fatal("two tables differ after the same entry")
		}
		if err := one.state.Load().checkInvariants(); err != nil {
			t.Fatal(err)
		}
		if err1 != nil {
			if !errors.Is(err1, ErrEntry) || after != before {
				t.Fatalf("refused with %v, changed: %v", err1, after != before)
			}
			return
		}
		cmds, err := DecodeEntry(entry)
		if err != nil || !bytes.Equal(AppendEntry(nil, cmds...), entry) {
			t.Fatalf("%v: comes back as other bytes", err)
		}
	})
}

// snapshotFromFuzzInput turns fuzz input into a snapshot with valid checksums and a final section. It reads raw as a
// sequence of (u8 tag, u16 length, payload).
func snapshotFromFuzzInput(raw []byte) []byte {
	b := append([]byte(snapshotMagic), oldestVersion+MaxLevel)
	add := func(tag byte, payload []byte) {
		start := len(b)
		b = binary.BigEndian.AppendUint32(append(b, tag), uint32(len(payload)))
		b = append(b, payload...)
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
	}
	rows := 0
	for len(raw) >= 3 {
		n := min(int(binary.BigEndian.Uint16(raw[1:])), len(raw)-3)
		if raw[0] == sectionRows {
			rows += n / 29
		}
		add(raw[0], raw[3:3+n])
		raw = raw[3+n:]
	}
	sum := sha256.Sum256(b)
	add(sectionEnd, append(binary.BigEndian.AppendUint64(nil, uint64(rows)), sum[:]...))
	return b
}

// fuzzInputFromSnapshot is the inverse of snapshotFromFuzzInput for a valid snapshot.
func fuzzInputFromSnapshot(snapshot []byte) (raw []byte) {
	for b := snapshot[len(snapshotMagic)+1:]; len(b) > 0; {
		n := int(binary.BigEndian.Uint32(b[1:]))
		if b[0] != sectionEnd {
			raw = append(raw, b[0], byte(n>>8), byte(n))
			raw = append(raw, b[5:5+n]...)
		}
		b = b[5+n+4:]
	}
	return raw
}

// Restore either fails and leaves the table unchanged, or yields a consistent table that survives another snapshot and
// restore.
func FuzzRestore(f *testing.F) {
	w := sampleTable(f)
	f.Add(snapshotOf(f, w.table))
	w.mustApply(&RaiseLevel{Level: MaxLevel})
	good := snapshotOf(f, w.table)
	f.Add(good)
	f.Add(fuzzInputFromSnapshot(good))
	alarms := newReminderFixture(f)
	alarms.mustApply(alarms.load(1, 5000))
	alarms.load(2, 0)
	f.Add(fuzzInputFromSnapshot(snapshotOf(f, alarms.table)))
	f.Add(fuzzInputFromSnapshot(snapshotOf(f, tableWithMemos(f))))
	f.Add(fuzzInputFromSnapshot(snapshotOf(f, tableWithHomes(f))))
	f.Add(snapshotOf(f, New()))
	f.Add([]byte(snapshotMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, b := range [][]byte{b, snapshotFromFuzzInput(b)} {
			table := New()
			if err := table.Restore(bytes.NewReader(b)); err != nil {
				if !errors.Is(err, ErrSnapshot) || table.Index() != 0 || table.Stats() != (Stats{}) {
					t.Fatalf("refused with %v: %+v", err, table.Stats())
				}
				continue
			}
			first := snapshotOf(t, table)
			again := New()
			if err := again.Restore(bytes.NewReader(first)); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(first, snapshotOf(t, again)) {
				t.Fatal("a restored table has another snapshot")
			}
			checkUsable(t, table)
		}
	})
}

// checkUsable releases all rows and ends all leases. This must succeed on any table that Restore accepts.
func checkUsable(t *testing.T, table *Table) {
	rooms := table.Rooms(appA, 0, 10)
	cmds := []Command{&OpenLease{NodeID: "n9"}, &DeleteApp{App: appA}}
	for _, inst := range table.AllBackends() {
		cmds = append(cmds, &MarkGone{Backend: inst.ID, Gen: inst.Gen})
	}
	for s := range table.All() {
		cmds = append(cmds, &Confirm{App: s.App, Room: s.Room, Epoch: s.Epoch}, &Release{App: s.App, Room: s.Room, Epoch: s.Epoch})
		if _, ok := table.Lookup(s.App, s.Room); !ok {
			t.Fatalf("room %v is listed and not found", s.Room)
		}
	}
	for _, s := range rooms {
		cmds = append(cmds, &Untaint{App: appA, Room: wire.RoomID(s.Room), BackendName: s.Taint})
	}
	for _, s := range table.Leases() {
		cmds = append(cmds, &Request{Lease: s.ID, Counter: 2}, &Confirm{App: appA}, &Request{Lease: s.ID, Counter: 1 << 60})
	}
	if !tryApply(t, table, cmds) {
		return
	}
	if table.Generation() != 0 {
		if n := table.Stats().Rows; n != 0 {
			t.Fatalf("%d rows are left after all were released", n)
		}
	}
	cmds = cmds[:0]
	for _, n := range table.NodeInfos() {
		cmds = append(cmds, &BindNode{NodeID: n.Node, Key: keyA}, &Revoke{NodeID: n.Node}, &Unbind{NodeID: n.Node})
	}
	cmds = append(cmds, &Recover{Generation: 1<<24 - 1, Incarnation: [16]byte{0xff, 0xee}})
	if !tryApply(t, table, cmds) {
		return
	}
	if c := table.Cluster(); len(table.Leases()) > 0 && c.Generation != 0 && c.Incarnation == [16]byte{0xff, 0xee} {
		t.Fatalf("leases are left of %+v: %+v", c, table.Leases())
	}
	if err := table.state.Load().checkRequests(); err != nil {
		t.Fatal(err)
	}
}

// tryApply applies the commands as one entry. It returns false if the entry or its index would exceed a limit.
func tryApply(t *testing.T, table *Table, cmds []Command) bool {
	entry := AppendEntry(nil, cmds...)
	if len(entry) > MaxEntry || table.Index() == maxIndex {
		return false
	}
	if _, err := table.Apply(table.Index()+1, entry, nil); err != nil {
		t.Fatal(err)
	}
	return true
}
