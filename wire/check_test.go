package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestGoldenCheckAnswers(t *testing.T) {
	room, roomBytes := CheckedRoom{Failed: HandlerEvery, Name: "a:b"}, []byte("\x00\x0ba:b")
	if got := room.Append(nil); !bytes.Equal(got, roomBytes) || DecodeCheckedRoom(roomBytes) != room {
		t.Errorf("got %q and %+v", got, DecodeCheckedRoom(roomBytes))
	}

	sample, sampleBytes := []RoomID{1, 1 << 56}, []byte("\x00\x00\x00\x00\x00\x00\x00\x01\x01\x00\x00\x00\x00\x00\x00\x00")
	if got := AppendSample(nil, sample); !bytes.Equal(got, sampleBytes) || !slices.Equal(DecodeSample(sampleBytes), sample) {
		t.Errorf("got %q and %v", got, DecodeSample(sampleBytes))
	}
}

// sdk/js/test/backend/dry-run.test.js has the same bytes.
const (
	goldenFailure = "0000000000000007" + "0000000000000002" + "000005dc" + "0004" + "03612e62" + "03613a31"
	goldenDryRun  = "0011" + "03613a31" + "0000000000000000" + "0000000000000000" + "00000000" + "0011" + "03612e62" + "00"
)

func TestGoldenFailedFunctions(t *testing.T) {
	list := []FailedFunction{{Number: 7, Room: 2, AgeMillis: 1500, Handler: HandlerMessage, Function: "a.b", Name: "a:1"}}
	if got := AppendFailedFunctions(nil, list); hex.EncodeToString(got) != goldenFailure || !slices.Equal(DecodeFailedFunctions(got), list) {
		t.Errorf("got %x and %+v", got, DecodeFailedFunctions(got))
	}

	run := DryRun{CheckedRoom{HandlerDryRun, "a:1"}, []FailedFunction{{Handler: HandlerDryRun, Function: "a.b"}}}
	if got := run.Encode(); hex.EncodeToString(got) != goldenDryRun || !reflect.DeepEqual(DecodeDryRun(got), run) {
		t.Errorf("got %x and %+v", got, DecodeDryRun(got))
	}
}

func TestFailedFunctionsFitIntoAFrame(t *testing.T) {
	long := FailedFunction{Function: strings.Repeat("\n", 300), Name: strings.Repeat("n", 300)}
	body := AppendFailedFunctions(nil, slices.Repeat([]FailedFunction{long}, 10))
	got := DecodeFailedFunctions(body)
	if len(body) > 1024 || len(got) != 2 || got[0].Function != strings.Repeat("?", 100) {
		t.Errorf("got %d bytes with %+v", len(body), got)
	}
}

func FuzzFailedFunctions(f *testing.F) {
	for _, golden := range []string{goldenFailure, goldenDryRun} {
		b, _ := hex.DecodeString(golden)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = b[:min(len(b), maxCheckBody)]
		if list := DecodeFailedFunctions(b); !slices.Equal(DecodeFailedFunctions(AppendFailedFunctions(nil, list)), list) {
			t.Errorf("the list %+v has changed", list)
		}
		if run := DecodeDryRun(b); !reflect.DeepEqual(DecodeDryRun(run.Encode()), run) {
			t.Errorf("the dry run %+v has changed", run)
		}
	})
}

func FuzzCheckAnswers(f *testing.F) {
	f.Add([]byte{1})
	f.Add([]byte("\x00\x0ba name of a room"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if got := DecodeCheckedRoom(b).Append(nil); len(b) >= 2 && !bytes.Equal(got, b) {
			t.Errorf("the room %q has become %q", b, got)
		}
		if got := AppendSample(nil, DecodeSample(b)); !bytes.Equal(got, b[:len(b)/8*8]) {
			t.Errorf("the sample %q has become %q", b, got)
		}
	})
}
