package placement

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// A table that is often restored from its own snapshot must stay equal to one that only applies the log.
func TestRestoredTableFollowsTheLog(t *testing.T) {
	succeeded := map[Kind]bool{}
	for seed := range uint64(20) {
		random, replayed, restored := rand.New(rand.NewPCG(seed, 1)), New(), New()
		commands := []Command{&Form{Generation: 1, Incarnation: [16]byte{1}, MACKey: [32]byte{3, 9: 4}}}
		for index := uint64(1); index < 1500; index, commands = index+1, nil {
			for range 1 + random.IntN(3) {
				commands = append(commands, plausibleCommand(random, replayed, uint32(index)))
			}
			entry := AppendEntry(nil, commands...)
			want, wantErr := replayed.Apply(index, entry, nil)
			got, err := restored.Apply(index, entry, nil)
			if wantErr != nil || err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("seed %d, index %d: got %v, %v; want %v, %v", seed, index, got, err, want, wantErr)
			}
			for i, result := range want {
				if result.Outcome == Done {
					succeeded[commands[i].Kind()] = true
				}
			}
			if random.IntN(10) != 0 {
				continue
			}
			snapshot := snapshotOf(t, restored)
			if !bytes.Equal(snapshot, snapshotOf(t, replayed)) {
				t.Fatalf("seed %d: the tables differ at index %d", seed, index)
			}
			if err := restored.Restore(bytes.NewReader(snapshot)); err != nil {
				t.Fatalf("seed %d, index %d: %v", seed, index, err)
			}
		}
	}
	if len(succeeded) != len(commandsByKind) {
		t.Errorf("%d of %d kinds of commands have succeeded; extend plausibleCommand", len(succeeded), len(commandsByKind))
	}
}

// plausibleCommand returns a random command that refers to the table's current rows, backends and leases.
func plausibleCommand(r *rand.Rand, table *Table, index uint32) Command {
	state := table.state.Load()
	app, room := wire.AppID{byte(1 + r.IntN(5)/4)}, wire.RoomID(r.IntN(3))
	name, node := fmt.Sprint("b", r.IntN(3)), fmt.Sprint("n", r.IntN(3))
	var lease wire.LeaseID
	if len(state.leases) > 0 {
		lease = state.leases[r.IntN(len(state.leases))].ID
	}
	var b Backend
	var version uint64
	if e := state.appIndex.find(app); e != nil {
		if version = e.version; len(e.live) > 0 {
			b = *state.backends.get(e.live[r.IntN(len(e.live))])
		}
	}
	row, _ := table.Lookup(app, room)
	register := Register{App: app, BackendName: name, Region: node, Node: lease, Replace: b.ID, ReplaceGen: b.Gen}
	if r.IntN(2) == 0 {
		register.Native, register.Incarnation = true, [16]byte{byte(1 + r.IntN(2))}
	}
	if r.IntN(2) == 0 {
		register.Login = []byte(`{"a":"` + name + `"}`)
	}
	versioned := RegisterVersioned{register, []string{"", "1", "2"}[r.IntN(3)]}
	set := SetApp{App: app, Expect: version, Secrets: []Secret{{Hash: app}}, Settings: AppSettings{MaxRooms: uint64(r.IntN(4))}}
	move, transfer := &Move{app, room, row.Epoch, b.ID}, &Transfer{app, room, row.Epoch, b.ID, row.Gen}
	open, unbind := &OpenLease{NodeID: node, Region: node, Key: [32]byte{1}}, &Unbind{node, 4}
	store, home := wire.StoreID(1+r.IntN(2)), Home{node, HomeSource(r.IntN(3))}
	scan, _ := table.Scan(app, b.Store)
	page := wire.ScanPage{Next: room + 1, Done: r.IntN(4) == 0, Due: []wire.DueRoom{{Room: room, Alarm: int64(r.IntN(4)), Retry: r.IntN(2) == 0}}}
	pick := func(list ...Command) Command { return list[r.IntN(len(list))] }
	switch {
	case r.IntN(6) != 0:
		return pick(&register, &versioned, &RegisterAttempt{versioned, wire.Gen(r.IntN(5))}, &Create{app, room, b.ID, Mode(r.IntN(3))},
			move, move, move, transfer, transfer, transfer, &MarkGone{row.Backend, row.Gen}, &EndBackend{MarkGone{b.ID, b.Gen}, 1},
			&Confirm{app, room, row.Epoch}, &Claim{app, room, row.Epoch, b.ID}, &Request{lease, uint64(r.IntN(200))},
			&CreateWithHome{Create{app, room, b.ID, Mode(r.IntN(3))}, home, r.IntN(2) == 0}, &SetHome{app, room, row.Epoch, []Home{home, {}}[r.IntN(2)]},
			&BeginScan{b.ID}, &RecordScan{app, b.Store, scan.ID, scan.Next, page, 3},
			&HoldReminder{app, room, row.Epoch}, &RegisterStored{RegisterAttempt{versioned, 0}, store})
	case r.IntN(12) != 0:
		return pick(&Remove{app, room, row.Epoch}, &Release{app, room, row.Epoch}, &ReleaseAttached{Release{app, room, row.Epoch}, row.Gen},
			&Rest{ReleaseAttached{Release{app, room, row.Epoch}, row.Gen}, int64(r.IntN(2)), uint64(r.IntN(int(2 * index)))},
			&RestWithRetry{Rest{ReleaseAttached{Release{app, room, row.Epoch}, row.Gen}, int64(r.IntN(4)), uint64(index)}, 2},
			&Untaint{app, room, name}, &Claim{app, room, wire.MakeEpoch(1, 1), b.ID}, &RequireVersion{app, room, row.Epoch},
			&Drain{b.ID, r.IntN(2) == 0}, &set, &SetFollowingApp{set}, open, open, &EndLease{lease, 5}, &PutKey{ID: name, Lease: lease},
			&RemoveKey{name}, &RaiseLevel{uint16(2 + r.IntN(MaxLevel-1))}, &PutRecord{Name: name + "/" + node, Data: []byte(node)}, &DeleteRecords{name},
			&TakeLock{name, lease}, &DropLock{name, lease}, &PutBan{Ban{App: app, User: name, Expires: int64(r.IntN(9))}},
			&RemoveBan{app, name}, &ExpireBans{int64(r.IntN(9))}, &SetAppOptions{set}, &SetAppHTTP{SetAppOptions{set}}, &FillKey{app, Secret{app, [32]byte{2}}},
			&SetProfile{uint8(r.IntN(2))}, &FinishProfile{}, &PutRoute{Route{Host: name, App: app, Rules: []string{node}}}, &DeleteRoute{app, name},
			&FillStore{b.ID, store}, &AdoptStore{app, b.ID}, &ReserveVersion{app, room, row.Epoch, 9}, &CancelReminder{app, room},
			&SetRoles{app, uint64(r.IntN(2)), r.IntN(2) == 0, []BackendRole{{b.ID, Role(r.IntN(3))}}}, &PrepareBackends{app, r.IntN(2) == 0, []string{name}},
			&ReportStore{b.ID, wire.StoreFault(r.IntN(4)), uint32(r.IntN(9))}, &RegisterUnchecked{RegisterStored{RegisterAttempt{versioned, 0}, store}},
			&Abandon{app, room, row.Epoch}, &ReportFailure{app, room, row.Epoch, wire.HandlerMessage})
	}
	return pick(&DeleteApp{app, version}, &BindNode{node, [32]byte{1}}, &Revoke{node, 3}, &Exclude{node}, unbind, unbind,
		&Recover{index + 1, [16]byte{1, byte(index)}, 3})
}
