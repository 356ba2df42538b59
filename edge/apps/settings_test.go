package apps

import (
	"testing"

	"github.com/trunkline-edge/trunkline/placement"
)

// Rule web.6: A `--max-message` that is set also limits bodies, unless `--max-body` is.
func TestExplicitMessageLimitCapsBodiesUntilMaxBodyIsSet(t *testing.T) {
	type app = placement.AppSettings
	for _, test := range []struct {
		node Policy
		app  app
		want Settings
	}{
		{Policy{}, app{}, Settings{1 << 30, "--max-body", 15 << 20, false}},
		{Policy{NodeMaxMessage: 1 << 20}, app{}, Settings{1 << 20, "--max-message", 1 << 20, false}},
		{Policy{NodeMaxMessage: 1}, app{MaxMessage: 2}, Settings{2, "apps set --max-message", 2, false}},
		{Policy{NodeMaxMessage: 1, NodeMaxBody: 3}, app{MaxMessage: 2}, Settings{3, "--max-body", 2, false}},
		{Policy{NodeMaxBody: 3}, app{MaxBody: 4, Compression: true}, Settings{4, "apps set --max-body", 15 << 20, true}},
	} {
		if got := test.node.combine(test.app); got != test.want {
			t.Errorf("node %+v, app %+v: got %+v, want %+v", test.node, test.app, got, test.want)
		}
	}
}
