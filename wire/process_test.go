package wire

import (
	"encoding/hex"
	"testing"
)

const goldenProcess = "0000000000001267" + "00000000002dc6c0" + "00000000000f4240" + "0000000000100000" + "0000000000000002" +
	"0000000000000001" + "0000000000000005" + "0000000000000007" + "000000000000000b"

func TestProcessHasItsGoldenBytes(t *testing.T) {
	want := Process{
		PID: 4711, AgeMicros: 3_000_000, RanMicros: 1_000_000, MemoryBytes: 1 << 20, Restarts: 2,
		WasReady: true, End: ProcessExited, ExitStatus: 7, Signal: SignalNamed("SIGSEGV"),
	}
	encoded := want.Append(nil)
	if got := hex.EncodeToString(encoded); got != goldenProcess {
		t.Errorf("encoded as %s", got)
	}
	var got Process
	if err := got.Decode(append(encoded, "a later field"...)); err != nil || got != want {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	if got.Decode(encoded[:len(encoded)-1]) == nil {
		t.Error("a short process was accepted")
	}
}

func FuzzProcess(f *testing.F) {
	golden, _ := hex.DecodeString(goldenProcess)
	f.Add(golden)
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second Process
		if first.Decode(b) != nil {
			return
		}
		if err := second.Decode(first.Append(nil)); err != nil || first != second {
			t.Errorf("%+v became %+v, %v", first, second, err)
		}
	})
}
