package wire

import (
	"encoding/hex"
	"reflect"
	"testing"
)

// sdk/js/test/backend/ownership.test.js decodes the same bytes.
const goldenTerms = "03" + "01000000000000000000000000000000" + "02000000000000000000000000000000" + "00000003" + "00000004" + "00000005" +
	"0000000000000009" + "0000000000000006" + "0000000000000007"

func TestStoreTermsGolden(t *testing.T) {
	want := StoreTerms{
		IsDevelopment: true, Adopt: true, Cluster: ClusterID{1}, Incarnation: Incarnation{2}, ClusterGeneration: 3, Store: 4, Generation: 5,
		Horizon: 9, Live: []BackendID{6, 7},
	}
	encoded := want.Append(nil)
	if got := hex.EncodeToString(encoded); got != goldenTerms {
		t.Errorf("got %s", got)
	}
	if got, err := DecodeStoreTerms(encoded); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestFullStoreTermsFitIntoAFrame(t *testing.T) {
	terms := StoreTerms{Live: make([]BackendID, MaxLiveBackends)}
	var f Frame
	if _, err := f.DecodeFirst(AppendFrame(nil, &Frame{Type: Trace, Size: uint32(TraceStoreTerms), User: terms.Append(nil)})); err != nil {
		t.Fatal(err)
	}
}

func TestStoreHintSurvivesTheListOfRooms(t *testing.T) {
	for _, hint := range []StoreHint{{}, {IsSet: true}, {IsSet: true, Owner: 7, Generation: 8}} {
		want := Extras{Store: 1, Attempt: 2, Hint: hint}
		if rooms, got := CutExtras(WithExtras([]Held{{3, 4}}, want)); got != want || len(rooms) != 1 {
			t.Errorf("got %+v and the rooms %v, want %+v", got, rooms, want)
		}
	}
}

func FuzzStoreTerms(f *testing.F) {
	seed, _ := hex.DecodeString(goldenTerms)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		if terms, err := DecodeStoreTerms(b); err == nil && len(terms.Append(nil)) != len(b) {
			t.Errorf("%x decodes to %+v", b, terms)
		}
	})
}
