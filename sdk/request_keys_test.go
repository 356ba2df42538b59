package sdk

import (
	"encoding/binary"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// keysOf returns count entries for each of the callers from first to last.
func keysOf(first, last uint64, count int, age time.Duration) (list []store.Request) {
	for caller := first; caller <= last; caller++ {
		for n := range count {
			entry := store.Request{Key: testKey(caller, n), Time: uint32(time.Now().Add(-age).Unix())}
			entry.Caller = [8]byte(entry.Key[:])
			list = append(list, entry)
		}
	}
	return list
}

func testKey(caller uint64, n int) [16]byte {
	return [16]byte(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, caller), uint64(n)))
}

func TestFullListForgetsTheRightKeys(t *testing.T) {
	const ann, bob, crowd = 1, 2, 10
	old, recent := keysOf(crowd, crowd+maxKeys-1, 1, promptRetry), keysOf(crowd, crowd+maxKeys-1, 1, 0)
	for name, c := range map[string]struct {
		listed, added []store.Request
		size          int
		kept, dropped [16]byte
	}{
		"old keys make space":         {old, keysOf(ann, ann, 100, 0), maxKeys, testKey(ann, 0), testKey(crowd+99, 0)},
		"a flood takes a quarter":     {old, keysOf(bob, bob, 2000, 0), maxKeys, testKey(crowd+maxKeys/4, 0), testKey(bob, 0)},
		"a crowd keeps its few":       {recent, keysOf(bob, bob, 17, 0), maxKeys + 16, testKey(crowd, 0), testKey(bob, 0)},
		"a crowd has a bound":         {recent, keysOf(1e6, 1e6+3*maxKeys, 1, 0), 4 * maxKeys, testKey(crowd+1, 0), testKey(crowd, 0)},
		"a full crowd loses its most": {slices.Concat(keysOf(ann, ann, 1, 0), keysOf(crowd, crowd+1022, 16, 0)), keysOf(bob, bob, 16, 0), 4 * maxKeys, testKey(ann, 0), testKey(crowd, 0)},
		"a grown list shrinks slowly": {slices.Concat(old, keysOf(bob, bob, 9, 0)), keysOf(ann, ann, 1, 0), maxKeys + 8, testKey(bob, 0), old[1].Key},
	} {
		st := storedRoom{keys: addKeys(c.listed, c.added)}
		if size := len(st.keys); size != c.size || st.findKey(c.kept) == nil || st.findKey(c.dropped) != nil {
			t.Errorf("%s: the list has %d keys, with %v and %v", name, size, st.findKey(c.kept), st.findKey(c.dropped))
		}
	}
}

func TestOnlyRecentKeysOutliveTheirRoom(t *testing.T) {
	st := storedRoom{keys: keysOf(1, 1, 1, promptRetry), newKeys: keysOf(2, 2, 1, 0)}
	st.newKeys[0].Response = []byte("\x00\x00secret")
	if got := st.recentKeys(); len(got) != 1 || got[0].Key != testKey(2, 0) || got[0].Response != nil {
		t.Errorf("got %+v", got)
	}
}

func TestDetachedHandlerThatAsksForARetryGetsIt(t *testing.T) {
	var runs atomic.Int64
	f := startRequests(t, store.Dir(t.TempDir()), 1, func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
		detachFunc(req, func(w http.ResponseWriter, _ *http.Request) {
			switch runs.Add(1) {
			case 2:
				panic(ErrUnhandled)
			case 3:
				_ = r.Do(func() { r.Data = "changed" })
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		})
	})
	for _, want := range []string{"503", closedWith(wire.CodeUnhandled), "503", "202"} {
		f.send(keyed("k", post("/", ""))).expect(want)
	}
}
