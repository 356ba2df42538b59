package placement

import (
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Record is a named value that the nodes share, such as a certificate. The proposer encrypts Data, so logs and snapshots do
// not reveal it. Data aliases the table's memory and must not be modified.
type Record struct {
	Name    string // slash-separated path
	Version uint64 // index of the entry that wrote the record
	Data    []byte
}

func (r *Record) size() int { return len(r.Name) + len(r.Data) }

// PutRecord is the command that creates or replaces a [Record]. The outcome is Stale if Expect is set and differs from the record's
// version, and Full if the table would exceed MaxRecords or MaxRecordBytes.
type PutRecord struct {
	Name   string
	Expect uint64 // expected Record.Version, or 0 to write unconditionally
	Data   []byte // at most MaxRecord bytes
}

func (*PutRecord) Kind() Kind { return KindPutRecord }

func (p *PutRecord) layout(c *codec) {
	c.text(&p.Name, MaxRecordName).u64(&p.Expect).bytes(&p.Data, MaxRecord)
}

func (p *PutRecord) apply(c *tableState, index uint64) Result {
	next := Record{Name: p.Name, Version: index, Data: p.Data}
	old, known := c.records[p.Name]
	bytes := c.recordBytes + next.size()
	count := len(c.records)
	if known {
		bytes -= old.size()
	} else {
		count++
	}

	switch {
	case p.Name == "":
		return Result{Outcome: Refused}
	case p.Expect != 0 && old.Version != p.Expect:
		return Result{Outcome: Stale}
	case count > MaxRecords || bytes > MaxRecordBytes:
		return Result{Outcome: Full}
	}

	c.records[p.Name] = next
	c.recordBytes = bytes
	return Result{Outcome: Done}
}

// DeleteRecords is the command that removes the named record and all records whose names start with Name + "/".
type DeleteRecords struct{ Name string }

func (*DeleteRecords) Kind() Kind { return KindDeleteRecords }

func (d *DeleteRecords) layout(c *codec) { c.text(&d.Name, MaxRecordName) }

func (d *DeleteRecords) apply(c *tableState, _ uint64) Result {
	for name, r := range c.records {
		if hasPathPrefix(name, d.Name) {
			delete(c.records, name)
			c.recordBytes -= r.size()
		}
	}
	return Result{Outcome: Done}
}

// hasPathPrefix reports whether name equals root or lies under it in the slash-separated hierarchy.
func hasPathPrefix(name, root string) bool {
	rest, ok := strings.CutPrefix(name, root)
	return ok && (rest == "" || rest[0] == '/')
}

// TakeLock is the command that acquires a named lock in the table on behalf of a lease. The lease holds the lock until DropLock is applied
// or the lease ends. The outcome is Held if the lock is already taken, even by the same lease, and Stale if the lease has ended.
type TakeLock struct {
	Name  string
	Lease wire.LeaseID
}

func (*TakeLock) Kind() Kind { return KindTakeLock }

func (l *TakeLock) layout(c *codec) { c.text(&l.Name, MaxRecordName).lease(&l.Lease) }

func (l *TakeLock) apply(c *tableState, _ uint64) Result {
	holder, held := c.locks[l.Name]
	switch {
	case l.Name == "":
		return Result{Outcome: Refused}
	case c.leaseIndex(l.Lease) < 0:
		return Result{Outcome: Stale}
	case held:
		return Result{Outcome: Held, Node: holder}
	case len(c.locks) >= MaxLocks:
		return Result{Outcome: Full}
	}
	c.locks[l.Name] = l.Lease
	return Result{Outcome: Done}
}

// DropLock is the command that releases a named lock in the table. The outcome is Stale unless Lease holds the lock.
type DropLock struct {
	Name  string
	Lease wire.LeaseID
}

func (*DropLock) Kind() Kind { return KindDropLock }

func (l *DropLock) layout(c *codec) { c.text(&l.Name, MaxRecordName).lease(&l.Lease) }

func (l *DropLock) apply(c *tableState, _ uint64) Result {
	if holder, held := c.locks[l.Name]; !held || holder != l.Lease {
		return Result{Outcome: Stale}
	}
	delete(c.locks, l.Name)
	return Result{Outcome: Done}
}
