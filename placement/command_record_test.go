package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRecordLifecycle(t *testing.T) {
	w := newFixture(t)
	w.must(&PutRecord{Name: "a/b", Data: []byte("1")})
	w.must(&PutRecord{Name: "a/c", Data: []byte("2")})
	w.must(&PutRecord{Name: "ab", Data: []byte("3")})
	first, _ := w.table.Record("a/b")
	w.must(&PutRecord{Name: "a/b", Data: []byte("4"), Expect: first.Version})
	w.want(Stale, &PutRecord{Name: "a/b", Data: []byte("5"), Expect: first.Version})
	w.want(Stale, &PutRecord{Name: "new", Expect: first.Version})
	w.want(Refused, &PutRecord{})
	if r, ok := w.table.Record("a/b"); !ok || string(r.Data) != "4" {
		t.Errorf("record a/b is %q, %v", r.Data, ok)
	}
	if got := w.table.Records("a"); !slices.Equal(got, []string{"a/b", "a/c"}) {
		t.Errorf("records below a: %q", got)
	}
	w.must(&DeleteRecords{Name: "a"})
	w.must(&DeleteRecords{Name: "a"})
	if got := w.table.Records(""); !slices.Equal(got, []string{"ab"}) {
		t.Errorf("after a was deleted there are %q", got)
	}
}

func TestRecordsHaveLimits(t *testing.T) {
	w := newFixture(t)
	large := make([]byte, MaxRecord)
	n := 0
	for ; w.do(&PutRecord{Name: fmt.Sprintf("%04d", n), Data: large})[0].Outcome == Done; n++ {
	}
	if most := MaxRecordBytes / (MaxRecord + 4); n != most {
		t.Errorf("%d large records, want %d", n, most)
	}
	w.must(&PutRecord{Name: "0000", Data: large}) // replacing a record needs no extra space
	w.must(&DeleteRecords{Name: "0000"})
	w.must(&PutRecord{Name: "0000", Data: large})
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
	one := w.lease()
	two := w.must(&OpenLease{NodeID: "n2"}).Node
	w.must(&TakeLock{Name: "issue", Lease: one})
	for _, lease := range w.table.Leases() { // the holder is rejected too, because locks are not reentrant
		if r := w.want(Held, &TakeLock{Name: "issue", Lease: lease.ID}); r.Node != one {
			t.Errorf("lease %d has the lock, want %d", r.Node, one)
		}
	}
	w.want(Stale, &DropLock{Name: "issue", Lease: two})
	w.must(&EndLease{Lease: one})
	w.want(Stale, &TakeLock{Name: "issue", Lease: one})
	w.must(&TakeLock{Name: "issue", Lease: two})
	w.must(&DropLock{Name: "issue", Lease: two})
	if holder, held := w.table.Lock("issue"); held {
		t.Errorf("lease %d has a lock that was given back", holder)
	}
}
