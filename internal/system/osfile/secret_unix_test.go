//go:build unix

package osfile

import (
	"io/fs"
	"testing"
)

func TestOnlyRootCanShareASecretWithTheGroup(t *testing.T) {
	const node = 65532
	for _, c := range []struct {
		mode               fs.FileMode
		owner, group, user int
		want               bool
	}{
		{0o440, 0, node, node, true},
		{0o440, 0, 0, node, true}, // a credential of systemd 254
		{0o444, 0, 0, node, false},
		{0o444, 0, node, node, false},
		{0o460, 0, node, node, false},
		{0o640, 0, node, node, false},
		{0o440, node, node, node, false},
		{0o440, 0, 100, node, false},
		{0o440, 0, node, 0, false},
	} {
		if got := onlyGroupReads(c.mode, c.owner, c.group, c.user, node); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
