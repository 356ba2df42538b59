package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const goldenFetch = "03 626167 0003 505554 0004 2f613f62 0006 783a20790d0a 6869"

func sampleFetch() FetchRequest {
	return FetchRequest{Room: "bag", Method: []byte("PUT"), Target: []byte("/a?b"), Headers: Headers("x: y\r\n"), Body: []byte("hi")}
}

// The JavaScript backend is tested against testdata/fetches.json.
func TestFetchRequestHasGoldenBytes(t *testing.T) {
	q, want := sampleFetch(), testenv.Unhex(goldenFetch)
	if got := q.Append(nil); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}

	var decoded FetchRequest
	if err := decoded.Decode(want); err != nil || !reflect.DeepEqual(decoded, q) {
		t.Errorf("got %+v and %v", decoded, err)
	}
	checkGolden(t, "testdata/fetches.json", map[string]string{"request": hex.EncodeToString(want)})
}

func TestInvalidFetchRequestsAreRejected(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*FetchRequest)
		want   error
	}{
		"no room":           {func(q *FetchRequest) { q.Room = "" }, ErrRoomName},
		"no method":         {func(q *FetchRequest) { q.Method = nil }, ErrField},
		"space in the path": {func(q *FetchRequest) { q.Target = []byte("/a b") }, ErrField},
		"unfinished header": {func(q *FetchRequest) { q.Headers = Headers("x: y") }, ErrField},
		"too long a path":   {func(q *FetchRequest) { q.Target = bytes.Repeat([]byte("/"), MaxFetchHead) }, ErrTooBig},
		"too large a body":  {func(q *FetchRequest) { q.Body = make([]byte, MaxFetchBody+1) }, ErrTooBig},
		"the largest body":  {func(q *FetchRequest) { q.Body = make([]byte, MaxFetchBody) }, nil},
	} {
		q := sampleFetch()
		c.change(&q)
		if err := q.Check(); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func FuzzFetchRequest(f *testing.F) {
	f.Add(testenv.Unhex(goldenFetch))
	f.Add(testenv.Unhex(goldenFetch)[:12])
	f.Fuzz(func(t *testing.T, data []byte) {
		var q FetchRequest
		var err error
		testenv.CheckAllocLimit(t, len(data), func() { err = q.Decode(data) })
		if err == nil && !bytes.Equal(q.Append(nil), data) {
			t.Errorf("%x is encoded as %x", data, q.Append(nil))
		}
	})
}
