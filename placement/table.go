package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/wire"
)

// ErrIndex is returned by Apply if an entry's index does not exceed the last applied index, or is too large for an epoch.
var ErrIndex = errors.New("log index out of order")

// maxIndex is the highest log index that fits in an epoch.
const maxIndex = 1<<40 - 1

// Table is one replica of the cluster's state. Only one goroutine may call Apply and Restore. All other methods are safe for
// concurrent use.
type Table struct {
	state    atomic.Pointer[tableState] // replaced only by Restore
	index    atomic.Uint64
	maxLevel uint16 // highest supported feature level

	mu       sync.RWMutex
	history  history
	observer func(Event)
	changed  chan struct{} // nil while there are no waiters
}

// New returns an empty table at index 0. Its first command must be Form.
func New() *Table { return NewWithMaxLevel(MaxLevel) }

// NewWithMaxLevel is like New, but the table rejects entries and snapshots above the given feature level.
func NewWithMaxLevel(known uint16) *Table {
	t := &Table{maxLevel: known}
	t.state.Store(newTableState())
	return t
}

// Apply decodes one log entry, applies its commands in order, appends their results to dst, and wakes the callers of Changed. Indexes must
// increase, but may have gaps. After ErrEntry or ErrIndex the table is unchanged, and the caller must stop applying the log.
func (t *Table) Apply(index uint64, entry []byte, dst []Result) ([]Result, error) {
	return t.decodeAndApply(index, entry, dst, DecodeEntry)
}

func (t *Table) decodeAndApply(index uint64, entry []byte, dst []Result, decode func([]byte) ([]Command, error)) ([]Result, error) {
	if last := t.Index(); index <= last || index > maxIndex {
		return dst, fmt.Errorf("apply entry %d after %d: %w", index, last, ErrIndex)
	}

	commands, err := decode(entry)
	if err == nil {
		err = t.checkLevels(commands)
	}
	if err != nil {
		return dst, fmt.Errorf("apply entry %d: %w", index, err)
	}

	c := t.state.Load()
	t.mu.Lock()
	c.index = index
	for _, cmd := range commands {
		c.reporter = reporter{t.observer, cmd}
		dst = append(dst, c.applyCommand(cmd, index))
	}
	c.reporter = reporter{}
	c.endGroup()

	t.history.add(c.changes)
	c.changes = c.changes[:0]
	t.publishAndUnlock(index)
	return dst, nil
}

// publishAndUnlock stores index as that of the last applied entry, releases t.mu and then wakes the callers of Changed.
func (t *Table) publishAndUnlock(index uint64) {
	t.index.Store(index)
	woken := t.changed
	t.changed = nil
	t.mu.Unlock()
	if woken != nil {
		close(woken)
	}
}

// Lookup returns a room's row, including the current state of its backend, or false if the room has no row. It is lock-free and does not
// allocate.
func (t *Table) Lookup(app wire.AppID, room wire.RoomID) (Row, bool) {
	return t.state.Load().lookup(app, room)
}

// Index returns the index of the last applied entry.
func (t *Table) Index() uint64 { return t.index.Load() }

// Changed returns a channel that is closed when the next entry has been applied or a snapshot restored. Call it before reading the table,
// to avoid missing a change.
func (t *Table) Changed() <-chan struct{} {
	t.mu.RLock() // each join from another node calls Changed, and a writer would make all readers wait
	changed := t.changed
	t.mu.RUnlock()
	if changed != nil {
		return changed
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = make(chan struct{})
	}
	return t.changed
}

// WaitIndex waits until the table has applied the entry at index. It returns ctx.Err() if ctx is done first.
func (t *Table) WaitIndex(ctx context.Context, index uint64) error {
	for t.Index() < index {
		changed := t.Changed()
		if t.Index() >= index {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Changes appends all changes with an index greater than since to dst, in order. The table keeps the last 65,536 changes, and Restore
// discards them. If some of those asked for are missing, Changes appends none and ok is false. The caller must then rescan the table.
func (t *Table) Changes(since uint64, dst []Change) (changes []Change, ok bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.history.appendSince(since, dst)
}

// readLock locks t.mu for reading, and returns the table's state and the unlock function.
func (t *Table) readLock() (*tableState, func()) {
	t.mu.RLock()
	return t.state.Load(), t.mu.RUnlock
}

// applyCommand applies one command, or replays its result if the command belongs to a duplicate request. Within a new request, it also
// records the result for a later replay. Before the cluster is formed, it refuses the commands other than Form.
func (c *tableState) applyCommand(cmd Command, index uint64) Result {
	switch {
	case cmd.Kind() == KindRequest:
		c.endGroup()
		return cmd.apply(c, index)
	case c.group.mode == replaying:
		return c.group.nextResult()
	}

	r := Result{Outcome: Refused}
	if c.cluster.Generation != 0 || cmd.Kind() == KindForm {
		r = cmd.apply(c, index)
	}
	if c.group.mode == recording {
		c.results = appendResult(c.results, r)
	}
	return r
}

// endGroup ends the current Request. If its commands were newly applied and its lease is still open, endGroup stores their results under
// that lease, for replay on a retry.
func (c *tableState) endGroup() {
	g := c.group
	c.group = requestGroup{}
	if g.mode != recording || c.leaseIndex(g.request.Lease) < 0 { // the request may have ended its own lease
		return
	}
	known := c.requests[g.request.Lease]
	if known == nil {
		known = &requestLog{}
		c.requests[g.request.Lease] = known
	}
	known.add(appliedRequest{counter: g.request.Counter, epoch: g.epoch, results: slices.Clone(c.results)})
}

// LevelOf returns the feature level that cmd requires: the result of its NeedsLevel method, or 1 if it has none.
func LevelOf(cmd Command) uint16 {
	if c, ok := cmd.(interface{ NeedsLevel() uint16 }); ok {
		return c.NeedsLevel()
	}
	return 1
}

// checkLevels returns an error that wraps ErrEntry and ErrLevel if a command would raise the table to an unsupported level.
func (t *Table) checkLevels(commands []Command) error {
	for _, cmd := range commands {
		if r, ok := cmd.(*RaiseLevel); ok && r.Level > t.maxLevel {
			return fmt.Errorf("%w: %w", ErrEntry, CheckLevel(r.Level, t.maxLevel))
		}
	}
	return nil
}

func (c *tableState) recordChange(ch Change) {
	ch.Index = c.index
	c.changes = append(c.changes, ch)
}

// maxChanges is the number of recent changes that the table keeps for [Table.Changes].
const maxChanges = 1 << 16

// history is a ring buffer of recent changes, ordered by index.
type history struct {
	ring  []Change
	next  int    // next position to overwrite once the ring is full
	since uint64 // the ring has all changes after this index
}

func (h *history) add(changes []Change) {
	for _, ch := range changes {
		if len(h.ring) < maxChanges {
			h.ring = append(h.ring, ch)
			continue
		}
		h.since = h.ring[h.next].Index
		h.ring[h.next] = ch
		h.next = (h.next + 1) % maxChanges
	}
}

// reset discards all changes and restarts the history at index.
func (h *history) reset(index uint64) { *h = history{since: index} }

func (h *history) at(i int) *Change { return &h.ring[(h.next+i)%len(h.ring)] }

func (h *history) appendSince(since uint64, dst []Change) ([]Change, bool) {
	if since < h.since {
		return dst, false
	}
	n := len(h.ring)
	for i := sort.Search(n, func(i int) bool { return h.at(i).Index > since }); i < n; i++ {
		dst = append(dst, *h.at(i))
	}
	return dst, true
}

// A log entry is one version byte followed by commands of this form:
//
//	u8 kind | u24 length | body
//
// Integers are big-endian, and strings have a u16 length prefix. An entry without commands only advances the index. One
// malformed command invalidates the whole entry.
const entryVersion = 2

// ErrEntry is returned by Apply for an entry that this version cannot decode. The caller must stop, because skipping the
// entry would make replicas diverge.
var ErrEntry = errors.New("log entry rejected")

// newCommand returns an empty command of kind k, or nil if the kind is unknown.
func newCommand(k Kind) Command {
	if create := commandsByKind[k]; create != nil {
		return create()
	}
	return nil
}

var commandsByKind = map[Kind]func() Command{
	KindRegister:          func() Command { return new(Register) },
	KindRegisterVersioned: func() Command { return new(RegisterVersioned) },
	KindRequireVersion:    func() Command { return new(RequireVersion) },
	KindRegisterStored:    func() Command { return new(RegisterStored) },
	KindFillStore:         func() Command { return new(FillStore) },
	KindAdoptStore:        func() Command { return new(AdoptStore) },
	KindReserveVersion:    func() Command { return new(ReserveVersion) },
	KindCancelReminder:    func() Command { return new(CancelReminder) },
	KindRegisterUnchecked: func() Command { return new(RegisterUnchecked) },
	KindReportStore:       func() Command { return new(ReportStore) },
	KindBeginScan:         func() Command { return new(BeginScan) },
	KindRecordScan:        func() Command { return new(RecordScan) },
	KindTransfer:          func() Command { return new(Transfer) },
	KindMarkGone:          func() Command { return new(MarkGone) },
	KindEndBackend:        func() Command { return new(EndBackend) },
	KindDrain:             func() Command { return new(Drain) },
	KindCreate:            func() Command { return new(Create) },
	KindMove:              func() Command { return new(Move) },
	KindConfirm:           func() Command { return new(Confirm) },
	KindRemove:            func() Command { return new(Remove) },
	KindRelease:           func() Command { return new(Release) },
	KindRegisterAttempt:   func() Command { return new(RegisterAttempt) },
	KindReleaseAttached:   func() Command { return new(ReleaseAttached) },
	KindReportFailure:     func() Command { return new(ReportFailure) },
	KindCreateWithHome:    func() Command { return new(CreateWithHome) },
	KindSetHome:           func() Command { return new(SetHome) },
	KindAbandon:           func() Command { return new(Abandon) },
	KindUntaint:           func() Command { return new(Untaint) },
	KindClaim:             func() Command { return new(Claim) },
	KindSetApp:            func() Command { return new(SetApp) },
	KindSetFollowingApp:   func() Command { return new(SetFollowingApp) },
	KindSetAppOptions:     func() Command { return new(SetAppOptions) },
	KindSetAppHTTP:        func() Command { return new(SetAppHTTP) },
	KindFillKey:           func() Command { return new(FillKey) },
	KindSetProfile:        func() Command { return new(SetProfile) },
	KindFinishProfile:     func() Command { return new(FinishProfile) },
	KindDeleteApp:         func() Command { return new(DeleteApp) },
	KindForm:              func() Command { return new(Form) },
	KindOpenLease:         func() Command { return new(OpenLease) },
	KindEndLease:          func() Command { return new(EndLease) },
	KindPutKey:            func() Command { return new(PutKey) },
	KindRemoveKey:         func() Command { return new(RemoveKey) },
	KindBindNode:          func() Command { return new(BindNode) },
	KindRevoke:            func() Command { return new(Revoke) },
	KindExclude:           func() Command { return new(Exclude) },
	KindUnbind:            func() Command { return new(Unbind) },
	KindRecover:           func() Command { return new(Recover) },
	KindRequest:           func() Command { return new(Request) },
	KindRaiseLevel:        func() Command { return new(RaiseLevel) },
	KindPutRecord:         func() Command { return new(PutRecord) },
	KindDeleteRecords:     func() Command { return new(DeleteRecords) },
	KindTakeLock:          func() Command { return new(TakeLock) },
	KindDropLock:          func() Command { return new(DropLock) },
	KindSetRoles:          func() Command { return new(SetRoles) },
	KindPrepareBackends:   func() Command { return new(PrepareBackends) },
	KindPutBan:            func() Command { return new(PutBan) },
	KindRemoveBan:         func() Command { return new(RemoveBan) },
	KindExpireBans:        func() Command { return new(ExpireBans) },
	KindPutRoute:          func() Command { return new(PutRoute) },
	KindDeleteRoute:       func() Command { return new(DeleteRoute) },
	KindHoldReminder:      func() Command { return new(HoldReminder) },
	KindRest:              func() Command { return new(Rest) },
	KindRestWithRetry:     func() Command { return new(RestWithRetry) },
}

// AppendEntry appends an encoded entry to dst. It does not check sizes, so the caller must enforce MaxEntry and the field
// limits. Apply rejects an entry that exceeds a limit.
func AppendEntry(dst []byte, commands ...Command) []byte {
	dst = append(dst, entryVersion)
	for _, c := range commands {
		dst = AppendCommand(dst, c)
	}
	return dst
}

// AppendCommand appends a command to an entry started by AppendEntry.
func AppendCommand(dst []byte, c Command) []byte {
	start := len(dst)
	out := appendTo(append(dst, byte(c.Kind()), 0, 0, 0))
	c.layout(out)
	dst = out.b
	n := len(dst) - start - 4
	dst[start+1], dst[start+2], dst[start+3] = byte(n>>16), byte(n>>8), byte(n)
	return dst
}

// DecodeEntry returns the commands of an entry. The commands do not alias entry. All errors wrap ErrEntry.
func DecodeEntry(entry []byte) ([]Command, error) {
	return decodeEntry(entry, entryVersion, newCommand)
}

func decodeEntry(entry []byte, version byte, newCommand func(Kind) Command) ([]Command, error) {
	switch {
	case len(entry) > MaxEntry:
		return nil, fmt.Errorf("%w: entry has %d bytes, limit is %d", ErrEntry, len(entry), MaxEntry)
	case len(entry) == 0:
		return nil, fmt.Errorf("%w: entry is empty", ErrEntry)
	case entry[0] != version:
		return nil, fmt.Errorf("%w: unsupported version %d, want %d; run the Trunkline version that wrote the data directory", ErrEntry, entry[0], version)
	}

	var commands []Command
	for b := entry[1:]; len(b) > 0; {
		if len(b) < 4 {
			return nil, fmt.Errorf("%w: truncated after %d commands", ErrEntry, len(commands))
		}
		kind := Kind(b[0])
		n := int(b[1])<<16 | int(b[2])<<8 | int(b[3])
		c := newCommand(kind)
		if c == nil {
			return nil, fmt.Errorf("%w: unknown command kind %d", ErrEntry, kind)
		}
		if n > len(b)-4 {
			return nil, fmt.Errorf("%w: body of command kind %d is truncated after %d of %d bytes", ErrEntry, kind, len(b)-4, n)
		}

		r := codec{b: b[4 : 4+n]}
		c.layout(&r)
		if r.failed || len(r.b) > 0 {
			return nil, fmt.Errorf("%w: malformed body of command kind %d", ErrEntry, kind)
		}
		commands = append(commands, c)
		b = b[4+n:]
	}
	return commands, nil
}
