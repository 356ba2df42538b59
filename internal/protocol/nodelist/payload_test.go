package nodelist

import (
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestInvalidNodeListsAreRejected(t *testing.T) {
	for _, text := range []string{
		" ", "10.0.0.1", "10.0.0.1:0", "example.com:7147", "[fe80::1%eth0]:7147", "10.0.0.1:7147 ",
		strings.Repeat("10.0.0.1:7147 ", wire.MaxNodes) + "10.0.0.1:7147",
	} {
		if addrs, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q was read as %v", text, addrs)
		}
	}
}

func FuzzNodes(f *testing.F) {
	f.Add([]byte(""))
	f.Add([]byte("10.0.0.1:7147 [2001:db8::1]:443"))
	f.Fuzz(func(t *testing.T, payload []byte) {
		addrs, err := Parse(payload)
		if err != nil {
			return
		}
		if again, err := Parse(Append(nil, addrs...)); err != nil || !slices.Equal(again, addrs) {
			t.Errorf("%v became %v, %v", addrs, again, err)
		}
	})
}
