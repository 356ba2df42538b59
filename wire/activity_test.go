package wire

import (
	"encoding/hex"
	"strings"
	"testing"
)

const goldenActivity = "0000000000008235" + "000000000000005a" + "00000000002dc6c0" + "000000000002bf20" +
	"0000000000000003" + "0000000000000004" + "00000000000f4240"

func TestActivityHasItsGoldenBytes(t *testing.T) {
	want := Activity{
		IntervalMicros: 33_333, Ticks: 90, SpanMicros: 3_000_000, BusyMicros: 180_000,
		Errors: 3, LastHandler: HandlerMessage, SinceLastMicros: 1_000_000,
	}
	encoded := want.Append(nil)
	if got := hex.EncodeToString(encoded); got != goldenActivity {
		t.Errorf("encoded as %s", got)
	}
	var got Activity
	if err := got.Decode(append(encoded, "a later field"...)); err != nil || got != want {
		t.Errorf("decoded as %+v, %v", got, err)
	}
	if got.Decode(encoded[:len(encoded)-1]) == nil {
		t.Error("a short activity was accepted")
	}
}

func TestActivityCarriesACleanFunctionName(t *testing.T) {
	if got := hex.EncodeToString((&Activity{LastFunction: "a.b"}).Append(nil)[activitySize:]); got != "03612e62" {
		t.Errorf("encoded as %s", got)
	}
	for name, want := range map[string]string{
		"zoë.view":              "zoë.view",
		"\x1b[2J\n<\"\xff":      "??2J????",
		strings.Repeat("€", 85): strings.Repeat("?", 34),
	} {
		var got Activity
		encoded := append(append(make([]byte, activitySize), byte(len(name))), name...)
		if err := got.Decode(encoded); err != nil || got.LastFunction != want {
			t.Errorf("%q decoded as %q, %v", name, got.LastFunction, err)
		}
	}
}

func TestActivityCarriesDroppedMessagesAfterTheName(t *testing.T) {
	for name, prefix := range map[string]string{"": "00", "a.b": "03612e62"} {
		want := Activity{LastFunction: name, Dropped: 16, SinceDropMicros: 1_000_000}
		encoded := want.Append(nil)
		if got := hex.EncodeToString(encoded[activitySize:]); got != prefix+"0000000000000010"+"00000000000f4240" {
			t.Errorf("encoded as %s", got)
		}
		var got Activity
		if err := got.Decode(encoded); err != nil || got != want {
			t.Errorf("decoded as %+v, %v", got, err)
		}
	}
}

func TestActivityCarriesTheKindLast(t *testing.T) {
	for kind, suffix := range map[string]string{"": "00", "match": "056d61746368"} {
		want := Activity{Kind: kind, KindKnown: true}
		encoded := want.Append(nil)
		if got := hex.EncodeToString(encoded[activitySize:]); got != "00"+strings.Repeat("00", 16)+suffix {
			t.Errorf("encoded as %s", got)
		}
		var got Activity
		if err := got.Decode(encoded); err != nil || got != want {
			t.Errorf("decoded as %+v, %v", got, err)
		}
	}
}

func FuzzActivity(f *testing.F) {
	golden, _ := hex.DecodeString(goldenActivity)
	f.Add(golden)
	f.Add(append(golden, "\x03a.b"...))
	f.Fuzz(func(t *testing.T, b []byte) {
		var first, second Activity
		if first.Decode(b) != nil {
			return
		}
		if err := second.Decode(first.Append(nil)); err != nil || first != second {
			t.Errorf("%+v became %+v, %v", first, second, err)
		}
	})
}
