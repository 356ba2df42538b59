package sdk

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// Agents of different versions exchange notes during a rollout.
const goldenStartNote = `{"Name":"bG9iYnk=","Tried":[7,18446744073709551615],"Failed":[7],"Waited":1500000000,"Size":3}` + "\na\nb"

func TestGoldenStartNote(t *testing.T) {
	want := startNote{
		Name: []byte("lobby"), Tried: wire.Backends{7, 1<<64 - 1}, Failed: wire.Backends{7}, Waited: 1500 * time.Millisecond,
		Size: 3, data: []byte("a\nb"),
	}
	if got := string(want.encode()); got != goldenStartNote {
		t.Errorf("got %q, want %q", got, goldenStartNote)
	}
	withNewField := strings.Replace(goldenStartNote, "{", `{"Later":1,`, 1)
	for _, encoded := range []string{goldenStartNote, withNewField} {
		got := decodeStartNote([]byte(encoded))
		want.receivedAt = got.receivedAt
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q has become %+v", encoded, got)
		}
	}
}

func FuzzDecodeStartNote(f *testing.F) {
	f.Add([]byte(goldenStartNote))
	f.Add([]byte(goldenStartNote[:len(goldenStartNote)-1]))
	f.Add([]byte(`{"Name":"YQ==","Size":-1}`))
	f.Add(startNote{Tried: make(wire.Backends, wire.MaxUser/8)}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		note := decodeStartNote(b)
		if note.receivedAt.IsZero() {
			if !reflect.DeepEqual(note, startNote{}) {
				t.Errorf("a refused note has left %+v", note)
			}
			return
		}
		if len(note.data) != note.Size || !bytes.HasSuffix(b, note.data) {
			t.Errorf("got the data %q for the size %d", note.data, note.Size)
		}
		encoded := note.encode()
		if again := decodeStartNote(encoded).encode(); !bytes.Equal(again, encoded) {
			t.Errorf("%q has become %q", encoded, again)
		}
		note.visit(1, true)
		if size := max(len(note.Tried.Append(nil)), len(note.Failed.Append(nil))); size > wire.MaxUser {
			t.Errorf("the next list of backends has %d bytes, and fits no frame", size)
		}
	})
}
