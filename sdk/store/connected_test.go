package store

import (
	"bytes"
	"encoding/hex"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 7.2: A backend learns who drops, who returns, and when the players of a loaded room are back.
func TestConnectedPlayersHaveGoldenBytes(t *testing.T) {
	text, err := os.ReadFile("testdata/golden.md")
	testenv.Check(t, err)
	golden, err := hex.DecodeString(strings.Join(strings.Fields(regexp.MustCompile("54525331[^`]*").FindString(string(text))), ""))
	testenv.Check(t, err)
	r, err := decodeRecord(golden)
	testenv.Check(t, err)
	if len(r.state.Connected) != 1 || len(r.state.Failed) != 0 || !bytes.Equal(r.encode(), golden) {
		t.Errorf("got %+v, which encodes as %x", r, r.encode())
	}
}

// Proves rule 7.2.
func TestConnectedPlayersOfAnotherEpochAreUnknown(t *testing.T) {
	failed, ann := []Message{{User: "u", Client: connectedClient, Seq: 1}}, []Player{{1}}
	for name, c := range map[string]struct {
		state State
		want  []Player
	}{
		"one":                       {State{Failed: failed, Connected: ann}, ann},
		"none":                      {State{Failed: failed, Connected: []Player{}}, []Player{}},
		"unknown":                   {State{Failed: failed}, nil},
		"too many":                  {State{Failed: failed, Connected: make([]Player, MaxConnected+1)}, nil},
		"copied by an older writer": {State{Failed: State{Failed: failed, Connected: ann}.failedWithConnected(6)}, nil},
	} {
		testenv.Check(t, c.state.check())
		r, err := decodeRecord(record{kind: kindState, epoch: 7, state: c.state}.encode())
		testenv.Check(t, err)
		if got := r.state.Connected; !slices.Equal(got, c.want) || (got == nil) != (c.want == nil) || !slices.Equal(r.state.Failed, failed) {
			t.Errorf("%s: got %+v", name, r.state)
		}
	}
	testenv.Check(t, State{Connected: make([]Player, MaxConnected)}.check())
}
