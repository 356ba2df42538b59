package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRecordLifecycle(t *testing.T) {
	w := newFixture(t)
	w.mustApply(&PutRecord{Name: "a/b", Data: []byte("1")})
	w.mustApply(&PutRecord{Name: "a/c", Data: []byte("2")})
	w.mustApply(&PutRecord{Name: "ab", Data: []byte("3")})
	first, _ := w.table.Record("a/b")
	w.mustApply(&PutRecord{Name: "a/b", Data: []byte("4"), Expect: first.Version})
	w.wantOutcome(Stale, &PutRecord{Name: "a/b", Data: []byte("5"), Expect: first.Version})
	w.wantOutcome(Stale, &PutRecord{Name: "new", Expect: first.Version})
	w.wantOutcome(Refused, &PutRecord{})
	if r, ok := w.table.Record("a/b"); !ok || string(r.Data) != "4" {
		t.Errorf("record a/b is %q, %v", r.Data, ok)
	}
	if got := w.table.Records("a"); !slices.Equal(got, []string{"a/b", "a/c"}) {
		t.Errorf("records below a: %q", got)
	}
	w.mustApply(&DeleteRecords{Name: "a"})
	w.mustApply(&DeleteRecords{Name: "a"})
	if got := w.table.Records(""); !slices.Equal(got, []string{"ab"}) {
		t.Errorf("after a was deleted there are %q", got)
	}
}

func TestRecordsHaveLimits(t *testing.T) {
	w := newFixture(t)
	large := make([]byte, MaxRecord)
	n := 0
	for ; w.applyEntry(&PutRecord{Name: fmt.Sprintf("%04d", n), Data: large})[0].Outcome == Done; n++ {
	}
	if most := MaxRecordBytes / (MaxRecord + 4); n != most {
		t.Errorf("%d large records, want %d", n, most)
	}
	w.mustApply(&PutRecord{Name: "0000", Data: large}) // replacing a record needs no extra space
	w.mustApply(&DeleteRecords{Name: "0000"})
	w.mustApply(&PutRecord{Name: "0000", Data: large})
	for _, cmd := range []Command{
		&PutRecord{Name: "a", Data: make([]byte, MaxRecord+1)},
		&PutRecord{Name: strings.Repeat("a", MaxRecordName+1)},
	} {
		if _, err := w.table.Apply(w.index+1, AppendEntry(nil, cmd), nil); err == nil {
			t.Error("an entry with a record beyond the limits was applied")
		}
	}
}

func TestLockEndsWithItsLease(t *testing.T) {
	w := newFixture(t)
	one := w.openLease()
	two := w.mustApply(&OpenLease{NodeID: "n2"}).Node
	w.mustApply(&TakeLock{Name: "issue", Lease: one})
	for _, lease := range w.table.Leases() { // the holder is rejected too, because locks are not reentrant
		if r := w.wantOutcome(Held, &TakeLock{Name: "issue", Lease: lease.ID}); r.Node != one {
			t.Errorf("lease %d has the lock, want %d", r.Node, one)
		}
	}
	w.wantOutcome(Stale, &DropLock{Name: "issue", Lease: two})
	w.mustApply(&EndLease{Lease: one})
	w.wantOutcome(Stale, &TakeLock{Name: "issue", Lease: one})
	w.mustApply(&TakeLock{Name: "issue", Lease: two})
	w.mustApply(&DropLock{Name: "issue", Lease: two})
	if holder, held := w.table.LockHolder("issue"); held {
		t.Errorf("lease %d has a lock that was given back", holder)
	}
}
