package wire

import (
	"bytes"
	"slices"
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
