package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestFullBatchIsFilled(t *testing.T) {
	const term = 7
	for name, c := range map[string]struct {
		data, from, batch int
		now               uint64
		want              int
	}{
		"small entries":            {data: 1000, batch: raftBatchLimit, now: term, want: targetBatchBytes/(1000+entryOverhead) + 1},
		"large entries":            {data: 200 << 10, batch: raftBatchLimit, now: term, want: raftBatchLimit},
		"the end of the log":       {data: 1000, from: 1900, batch: raftBatchLimit, now: term, want: 100},
		"a batch that is not full": {data: 1000, batch: raftBatchLimit - 1, now: term, want: raftBatchLimit - 1},
		"another leader since":     {data: 1000, batch: raftBatchLimit, now: term + 1, want: raftBatchLimit},
	} {
		store, data := raft.NewInmemStore(), make([]byte, c.data)
		for i := range uint64(2000) {
			if err := store.StoreLog(&raft.Log{Index: i + 1, Term: term, Data: data}); err != nil {
				t.Fatal(err)
			}
		}
		args := &raft.AppendEntriesRequest{Term: term}
		for i := range c.batch {
			l := new(raft.Log)
			if err := store.GetLog(uint64(c.from+i+1), l); err != nil {
				t.Fatal(err)
			}
			args.Entries = append(args.Entries, l)
		}
		(&transport{logs: store, term: func() uint64 { return c.now }}).extendBatch(args)
		if len(args.Entries) != c.want {
			t.Errorf("%s: %d entries are sent, want %d", name, len(args.Entries), c.want)
		}
		for i, l := range args.Entries {
			if l.Index != uint64(c.from+i+1) {
				t.Fatalf("%s: entry %d follows %d", name, l.Index, c.from+i)
			}
		}
	}
}
