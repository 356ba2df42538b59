package wire

import (
	"bytes"
	"encoding/hex"
	"testing"
)

func TestGoldenBackends(t *testing.T) {
	got := hex.EncodeToString(Backends{7, 1 << 56}.Append(nil))
	if want := "00000000000000070100000000000000"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if TraceStopProcess != 15 || TraceNote != 16 || TraceStartedElsewhere != 20 {
		t.Errorf("the kinds are %d, and %d to %d", TraceStopProcess, TraceNote, TraceStartedElsewhere)
	}
}

func FuzzDecodeBackends(f *testing.F) {
	f.Add([]byte("eight by and a rest"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if again := DecodeBackends(b).Append(nil); !bytes.Equal(again, b[:len(b)/8*8]) {
			t.Errorf("%x has become %x", b, again)
		}
	})
}
