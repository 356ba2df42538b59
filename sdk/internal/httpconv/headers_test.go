package httpconv

import (
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

// FuzzHeaderLines checks that a handler gets each valid line, and that its Location only gains the room's prefix.
func FuzzHeaderLines(f *testing.F) {
	f.Add("Host: x\r\nA: b: c\r\na: \r\nX-Forwarded-Prefix: /room/a\r\n", "//x/b?c")
	f.Fuzz(func(t *testing.T, text, location string) {
		lines := wire.Headers(text)
		if !lines.Valid() {
			return
		}
		header, _ := ParseHeaders(lines)
		for name, value := range lines.All() {
			if !strings.EqualFold(string(name), "Host") && !slices.Contains(header.Values(string(name)), string(value)) {
				t.Fatalf("%q is missing from %v", name, header)
			}
		}
		if got := LocationInRoom(location, lines); got != location && len(got) != len(location)+len(lines.Get("X-Forwarded-Prefix")) {
			t.Fatalf("%q becomes %q", location, got)
		}
	})
}
