package commit

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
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

// Rule 33.3: A full list forgets the keys of the user with the most.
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
		k := keyedRequests{listed: addKeys(c.listed, c.added)}
		if size := len(k.listed); size != c.size || k.find(c.kept) == nil || k.find(c.dropped) != nil {
			t.Errorf("%s: the list has %d keys, with %v and %v", name, size, k.find(c.kept), k.find(c.dropped))
		}
	}
}

// Rule 33.4: A key outlasts another handler's exception and the room's deletion, and a 429 or 503 without a change is not
// remembered.
func TestOnlyRecentKeysOutliveTheirRoom(t *testing.T) {
	k := keyedRequests{listed: keysOf(1, 1, 1, promptRetry), added: keysOf(2, 2, 1, 0)}
	k.added[0].Response = []byte("\x00\x00secret")
	if got := k.recent(); len(got) != 1 || got[0].Key != testKey(2, 0) || got[0].Response != nil {
		t.Errorf("got %+v", got)
	}
}

func TestKeysAndTheirResponsesAreBounded(t *testing.T) {
	var st storedRoom
	key := func(i int) [16]byte { return testKey(0, i) }
	for i := range maxKeys + 1 {
		st.AddKey(store.Request{Key: key(i), Response: make([]byte, 1024)})
	}
	st.keyed.list(maxKeys + 1)
	oldestKept := maxKeys + 1 - maxKeptResponses/1024
	if st.FindKey(key(0)) != nil || st.FindKey(key(1)) == nil ||
		st.FindKey(key(oldestKept-1)).Response != nil || st.FindKey(key(oldestKept)).Response == nil {
		t.Error("the wrong keys or responses were dropped")
	}
}
