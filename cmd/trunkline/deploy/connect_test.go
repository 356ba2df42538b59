package deploy

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestCommandsSkipHostsThatAreDownUnlessAllAre(t *testing.T) {
	for _, c := range []struct{ hosts, lock, want string }{
		{"down ready1 ready2", ":", "got [ready1 ready2] without [down]"},
		{"ready1 down", "fail locked", "ready1 (line 4): locked\nNothing was changed"},
		{"down", ":", "down (line 4): the SSH connection failed: Connection timed out"},
		{"down down", ":", "no host is reachable"},
	} {
		target, _ := fakeTarget(t, "", strings.Fields(c.hosts)...)
		t.Setenv("MORE_OVERRIDES", "inspect() { :; }; lock() { "+c.lock+"; }")
		f, err := readFile(target.File)
		testenv.Check(t, err)
		for i := range f.hosts {
			f.hosts[i].address = netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
		}

		var said string
		cfg := Config{Progress: func(line string) { said += line }}
		err = withFleet(t.Context(), cfg, f, noWait, func(_ context.Context, hosts *fleet) error {
			return fmt.Errorf("got %v without %v", hosts.hosts, hosts.down)
		})
		if !strings.HasPrefix(fmt.Sprint(err), c.want) || strings.Contains(said, "Warning: skipping down") != (len(f.hosts) > 1) {
			t.Errorf("%s: got %v after %q, want %q", c.hosts, err, said, c.want)
		}
	}
}
