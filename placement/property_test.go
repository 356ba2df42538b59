package placement

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/trunkline-edge/trunkline/wire"
)

type roomKey struct {
	app  wire.AppID
	room wire.RoomID
}

// tableModel applies random commands to two tables and tracks the history of every row.
type tableModel struct {
	one, two     *Table
	index        uint64
	highest      map[roomKey]wire.Epoch                    // highest epoch that each room has had
	owner        map[roomKey]map[wire.Epoch]wire.BackendID // backend of each epoch
	nodes        []wire.LeaseID
	backends     []wire.BackendID
	versions     []uint64
	firstResults map[Request][]Result // original results of each request, while its lease is open
}

func newTableModel(rt *rapid.T) *tableModel {
	m := &tableModel{
		one: New(), two: New(), highest: map[roomKey]wire.Epoch{}, owner: map[roomKey]map[wire.Epoch]wire.BackendID{},
		versions: []uint64{0}, firstResults: map[Request][]Result{},
	}
	m.apply(rt, &Form{Generation: testGeneration, MACKey: [32]byte{1, 2, 3}})
	m.apply(rt, &OpenLease{NodeID: "n1"})
	m.apply(rt, &RaiseLevel{Level: rapid.Uint16Range(1, MaxLevel).Draw(rt, "level")})
	return m
}

func (m *tableModel) apply(rt *rapid.T, cmds ...Command) {
	before := m.rows()
	m.index += rapid.Uint64Range(1, 3).Draw(rt, "gap")
	entry := AppendEntry(nil, cmds...)
	r1, err1 := m.one.Apply(m.index, entry, nil)
	r2, err2 := m.two.Apply(m.index, entry, nil)
	if err1 != nil || err2 != nil || fmt.Sprint(r1) != fmt.Sprint(r2) {
		rt.Fatalf("two tables answer %v, %v and %v, %v", r1, err1, r2, err2)
	}
	removed := map[roomKey]bool{}
	answered := false // true within a duplicate or rejected request, whose commands have no effect
	for i, r := range r1 {
		if _, asks := cmds[i].(*Request); asks {
			answered = r.Known || r.Outcome != Done
		}
		if answered {
			continue
		}
		switch cmd := cmds[i].(type) {
		case *Remove:
			removed[roomKey{cmd.App, cmd.Room}] = removed[roomKey{cmd.App, cmd.Room}] || r.Outcome == Done
		case *Release:
			removed[roomKey{cmd.App, cmd.Room}] = removed[roomKey{cmd.App, cmd.Room}] || r.Outcome == Done
		case *OpenLease:
			m.nodes = append(m.nodes, r.Node)
		case *Register:
			m.backends = append(m.backends, r.Backend)
		case *SetApp:
			m.versions = append(m.versions, m.index)
		}
	}
	m.checkRequests(rt, cmds, r1)
	for key, done := range removed { // a row recreated in the same entry has no previous backend
		if done {
			delete(before, key)
		}
	}
	m.checkMoves(rt, before)
}

// checkRequests checks that a remembered request returns its first results, and that no request is applied twice.
func (m *tableModel) checkRequests(rt *rapid.T, cmds []Command, rs []Result) {
	for i, cmd := range cmds {
		q, ok := cmd.(*Request)
		if !ok {
			continue
		}
		end := i + 1
		for end < len(cmds) && cmds[end].Kind() != KindRequest {
			end++
		}
		got := rs[i+1 : end]
		was, asked := m.firstResults[*q]
		switch {
		case rs[i].Outcome != Done:
			if _, open := m.one.Lease(q.Lease); open && asked {
				rt.Fatalf("%+v was answered and is %+v now", *q, rs[i])
			}
			was = nil
		case rs[i].Known != asked:
			rt.Fatalf("%+v: asked before %v, answered %+v", *q, asked, rs[i])
		case !asked:
			m.firstResults[*q] = slices.Clone(got)
			continue
		}
		for j, r := range got {
			if j < len(was) && r != was[j] || j >= len(was) && r != (Result{Outcome: Stale}) {
				rt.Fatalf("%+v: %+v, was %+v", *q, got, was)
			}
		}
	}
}

func (m *tableModel) rows() map[roomKey]Row {
	rows := map[roomKey]Row{}
	for s := range m.one.All() {
		rows[roomKey{s.App, s.Room}] = s.Row
	}
	return rows
}

// checkMoves checks that every row that changed its backend got a new epoch from the last entry.
func (m *tableModel) checkMoves(rt *rapid.T, before map[roomKey]Row) {
	for key, row := range m.rows() {
		was, known := before[key]
		if known && was.Epoch == row.Epoch {
			if was.Backend != row.Backend {
				rt.Fatalf("%v: the owner changed within epoch %x", key, row.Epoch)
			}
			continue
		}
		if row.Epoch.Index() != m.index || row.Epoch.Generation() > m.one.Generation() {
			rt.Fatalf("%v: epoch %x given at index %d", key, row.Epoch, m.index)
		}
		if row.Epoch <= m.highest[key] {
			rt.Fatalf("%v: epoch %x after %x", key, row.Epoch, m.highest[key])
		}
		if known && !was.Free {
			// The row must have become free in this entry, so its old backend is gone now.
			if inst, ok := m.one.Backend(was.Backend); ok && !inst.Gone {
				rt.Fatalf("%v moved away from live backend %d", key, was.Backend)
			}
		}
		m.highest[key] = row.Epoch
		if m.owner[key] == nil {
			m.owner[key] = map[wire.Epoch]wire.BackendID{}
		}
		if other, ok := m.owner[key][row.Epoch]; ok && other != row.Backend {
			rt.Fatalf("%v: epoch %x names backends %d and %d", key, row.Epoch, other, row.Backend)
		}
		m.owner[key][row.Epoch] = row.Backend
	}
}

func pick[T any](rt *rapid.T, name string, from []T, or T) T {
	if len(from) == 0 {
		return or
	}
	return rapid.SampledFrom(from).Draw(rt, name)
}

// drawCommand returns a random command that is usually valid and sometimes stale.
func (m *tableModel) drawCommand(rt *rapid.T) Command {
	app := rapid.SampledFrom([]wire.AppID{appA, appB}).Draw(rt, "app")
	room := wire.RoomID(rapid.Uint64Range(0, 5).Draw(rt, "room"))
	store := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "store")
	row, _ := m.one.Lookup(app, room)
	epoch := row.Epoch
	if rapid.IntRange(0, 9).Draw(rt, "stale") == 0 {
		epoch--
	}
	inst := pick(rt, "backend", m.backends, 1)
	known, _ := m.one.Backend(inst)
	node := pick(rt, "node", m.nodes, 1)
	switch rapid.IntRange(0, 23).Draw(rt, "kind") {
	case 21:
		return &HoldReminder{App: app, Room: room, Epoch: epoch}
	case 22, 23:
		return &Rest{ReleaseAttached{Release{app, room, epoch}, row.Gen}, rapid.Int64Range(0, 2).Draw(rt, "at"), m.index}
	case 0:
		return &OpenLease{NodeID: store}
	case 1:
		return &EndLease{Lease: node, At: 5}
	case 2, 3:
		named, _ := m.one.BackendByName(app, store, false, [16]byte{})
		return &Register{App: app, BackendName: store, Node: node, Replace: named.ID, ReplaceGen: named.Gen, Login: []byte(`{}`)}
	case 4:
		return &Register{App: app, BackendName: store, Node: node, Native: true, Incarnation: [16]byte{1 + byte(room)%2}}
	case 5:
		return &MarkGone{Backend: inst, Gen: known.Gen}
	case 6:
		return &Drain{Backend: inst, Draining: room%2 == 0}
	case 7, 8, 9:
		return &Create{App: app, Room: room, Backend: inst, Mode: Mode(rapid.IntRange(0, 2).Draw(rt, "mode"))}
	case 10, 11:
		return &Move{App: app, Room: room, Expect: epoch, To: inst}
	case 12:
		return &Confirm{App: app, Room: room, Epoch: epoch}
	case 13:
		return &Remove{App: app, Room: room, Epoch: epoch}
	case 14:
		return &Release{App: app, Room: room, Epoch: epoch}
	case 15:
		if rapid.Bool().Draw(rt, "taint") {
			return &Untaint{App: app, Room: room, BackendName: store}
		}
		held := epoch
		if rapid.Bool().Draw(rt, "older") {
			held = wire.MakeEpoch(m.one.Generation()-1, 7)
		}
		return &Claim{App: app, Room: room, Held: held, Backend: inst}
	case 16:
		return m.drawNodeCommand(rt, store)
	case 20:
		return m.drawRecordCommand(rt, store, node)
	case 17, 18:
		return &Request{Lease: node, Counter: rapid.Uint64Range(1, 4).Draw(rt, "counter")}
	default:
		version := pick(rt, "version", m.versions, 0)
		if rapid.Bool().Draw(rt, "delete") {
			return &DeleteApp{App: app, Expect: version}
		}
		return &SetApp{App: app, Expect: version, Secrets: []Secret{{Hash: [32]byte{1}}}, Settings: AppSettings{MaxRooms: 4}}
	}
}

func (m *tableModel) drawNodeCommand(rt *rapid.T, node string) Command {
	key := [32]byte{rapid.Uint8Range(0, 2).Draw(rt, "key")}
	switch rapid.IntRange(0, 7).Draw(rt, "node command") {
	case 0, 1:
		return &OpenLease{NodeID: node, Key: key, Level: uint16(key[0])}
	case 2, 3:
		return &BindNode{NodeID: node, Key: key}
	case 4:
		return &Revoke{NodeID: node, At: 6}
	case 5, 6:
		return &Unbind{NodeID: node, At: 7}
	default:
		c := m.one.Cluster()
		return &Recover{Generation: c.Generation + uint32(key[0]), Incarnation: [16]byte{c.Incarnation[0] + 1}, At: 8}
	}
}

func (m *tableModel) drawRecordCommand(rt *rapid.T, name string, lease wire.LeaseID) Command {
	switch rapid.IntRange(0, 3).Draw(rt, "record command") {
	case 0:
		return &TakeLock{Name: name, Lease: lease}
	case 1:
		return &DropLock{Name: name, Lease: lease}
	case 2:
		return &DeleteRecords{Name: name}
	default:
		return &PutRecord{Name: name + "/" + name, Data: make([]byte, rapid.IntRange(0, MaxRecord).Draw(rt, "size"))}
	}
}

// Random sequences of entries must preserve these invariants:
//   - Replicas agree, and their counters match their rows.
//   - A room's epoch only increases.
//   - A room never moves away from a live backend.
//   - Each request is applied at most once.
//   - A restored table equals the original.
func TestInvariants(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := newTableModel(rt)
		for range rapid.IntRange(1, 60).Draw(rt, "entries") {
			var cmds []Command
			for range rapid.IntRange(1, 5).Draw(rt, "commands") {
				cmds = append(cmds, m.drawCommand(rt))
			}
			m.apply(rt, cmds...)
			if err := m.one.state.Load().checkInvariants(); err != nil {
				rt.Fatal(err)
			}
			if rapid.IntRange(0, 4).Draw(rt, "snapshot") == 0 {
				m.restore(rt)
			}
		}
		m.restore(rt)
	})
}

// restore replaces the second table with a restored snapshot of the first.
func (m *tableModel) restore(rt *rapid.T) {
	var b bytes.Buffer
	if _, err := m.one.Snapshot().WriteTo(&b); err != nil {
		rt.Fatal(err)
	}
	if m.one.Snapshot().Sum() != m.two.Snapshot().Sum() {
		rt.Fatal("two tables of the same entries have different snapshots")
	}
	fresh := New()
	if err := fresh.Restore(bytes.NewReader(b.Bytes())); err != nil {
		rt.Fatal(err)
	}
	if err := fresh.state.Load().checkInvariants(); err != nil {
		rt.Fatalf("restored: %v", err)
	}
	var again bytes.Buffer
	if _, err := fresh.Snapshot().WriteTo(&again); err != nil {
		rt.Fatal(err)
	}
	if !bytes.Equal(b.Bytes(), again.Bytes()) || fresh.Index() != m.one.Index() {
		rt.Fatal("a restored table has another snapshot")
	}
	for key, row := range m.rows() {
		if got, ok := fresh.Lookup(key.app, key.room); !ok || got != row {
			rt.Fatalf("%v: restored as %+v, was %+v", key, got, row)
		}
	}
	m.two = fresh
}

// A shard behaves like a map, and its snapshots are immutable.
func TestRowsLikeAMap(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := newTableState()
		e := c.addApp(appA)
		c.seed = hashSeed{1, 2}
		s, want := &shard{}, map[wire.RoomID]wire.Epoch{}
		var frozen *block
		var then map[wire.RoomID]wire.Epoch
		for range rapid.IntRange(0, 400).Draw(rt, "steps") {
			room := wire.RoomID(rapid.IntRange(0, 120).Draw(rt, "room"))
			switch rapid.IntRange(0, 9).Draw(rt, "op") {
			case 0, 1, 2, 3, 4, 5:
				epoch := wire.Epoch(rapid.Uint64Range(1, 1000).Draw(rt, "epoch"))
				s.put(c, storedRow{room: room, epoch: epoch, app: e.slot})
				want[room] = epoch
			case 9:
				frozen, s.shared = s.block.Load(), true
				then = map[wire.RoomID]wire.Epoch{}
				for k, v := range want {
					then[k] = v
				}
			default:
				s.remove(c, storedRow{room: room, app: e.slot})
				delete(want, room)
			}
			if s.used != len(want) {
				rt.Fatalf("%d rows, want %d", s.used, len(want))
			}
		}
		for room := wire.RoomID(0); room <= 120; room++ {
			row, ok := s.get(c.seed.hash(e.key, room), e.slot, room)
			if epoch, there := want[room]; ok != there || row.epoch != epoch {
				rt.Fatalf("room %d: %+v %v, want %d %v", room, row, ok, epoch, there)
			}
		}
		if frozen != nil {
			frozen.forEachRow(func(r storedRow) {
				if then[r.room] != r.epoch {
					rt.Fatalf("frozen row %+v, was %d", r, then[r.room])
				}
				delete(then, r.room)
			})
			if len(then) > 0 {
				rt.Fatalf("frozen rows are missing: %v", then)
			}
		}
	})
}
