package sdk

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestReceiverDeliversEachMessageOnceAndReportsGaps(t *testing.T) {
	gap := func(from, next uint64) wire.Frame { return wire.Frame{Type: wire.Gap, Index: from, Seq: next} }
	unreliable := func(seq uint64, text string) wire.Frame {
		return wire.Frame{Type: wire.Data, Flags: wire.Unreliable, Seq: seq, Payload: []byte(text)}
	}
	for name, c := range map[string]struct {
		frames     []wire.Frame // after message 4
		renumbered bool
		want       string
	}{
		"in order":         {frames: []wire.Frame{dataFrame(5, "a"), dataFrame(6, "b")}, want: "a b"},
		"duplicates":       {frames: []wire.Frame{dataFrame(4, "a"), dataFrame(5, "b"), dataFrame(5, "b")}, want: "b"},
		"skipped numbers":  {frames: []wire.Frame{dataFrame(7, "a")}, want: "5-6 a"},
		"a reported gap":   {frames: []wire.Frame{gap(5, 8), dataFrame(8, "a")}, want: "5-7 a"},
		"a new numbering":  {frames: []wire.Frame{gap(4, 4), dataFrame(4, "a")}, want: "0-0 a"},
		"a known one":      {frames: []wire.Frame{gap(4, 4), dataFrame(4, "a"), dataFrame(5, "b")}, renumbered: true, want: "b"},
		"unreliable, late": {frames: []wire.Frame{unreliable(9, "a"), unreliable(8, "b"), dataFrame(5, "c")}, want: "a c"},
	} {
		var got []string
		r := receiver{cfg: &ClientConfig{
			OnMessage: func(data []byte) { got = append(got, string(data)) },
			OnGap:     func(g Gap) { got = append(got, fmt.Sprintf("%d-%d", g.From, g.To)) },
		}}
		r.begin(0, 5)
		for _, f := range c.frames {
			if f.Type == wire.Gap {
				r.handleGap(&f, c.renumbered)
			} else if err := r.handleData(&f, new(reassembler)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
