package tunnel

import (
	"math"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyAProcessThatDialsFromThisMachineIsWatched(t *testing.T) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	testenv.Check(t, err)
	namespace, err := os.Readlink("/proc/self/ns/pid")
	testenv.Check(t, err)
	bootID, pid := strings.TrimSpace(string(boot)), uint32(os.Getpid())
	here := wire.ScopeOf(bootID+" "+namespace, 40000)

	for name, c := range map[string]struct {
		pid       uint32
		scope     wire.ProcessScope
		remote    string
		isWatched bool
	}{
		"loopback":               {pid, here, "127.0.0.1:40000", true},
		"IPv6 loopback":          {pid, here, "[::1]:40000", true},
		"mapped loopback":        {pid, here, "[::ffff:127.0.0.1]:40000", true},
		"the node's own address": {pid, here, "192.0.2.1:40000", true},
		"a cloned machine":       {pid, here, "192.0.2.2:40000", false},
		"a clone behind a proxy": {pid, here, "127.0.0.1:40001", false},
		"another kernel":         {pid, wire.ScopeOf("other "+namespace, 40000), "127.0.0.1:40000", false},
		"a container":            {pid, wire.ScopeOf(bootID+" pid:[1]", 40000), "127.0.0.1:40000", false},
		"no PID":                 {0, here, "127.0.0.1:40000", false},
		"an unused PID":          {math.MaxInt32, here, "127.0.0.1:40000", false},
		"a negative PID":         {math.MaxUint32, here, "127.0.0.1:40000", false},
	} {
		got := localPID(wire.ProcessIdentity{PID: c.pid, Scope: c.scope}, netip.MustParseAddrPort(c.remote), netip.MustParseAddrPort("192.0.2.1:7147"))
		if (got != 0) != c.isWatched {
			t.Errorf("%s: the PID is %d", name, got)
		}
	}
}
