//go:build e2e

package deploy

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestSwitchoverInterruptsOnlyADistantMemberThatEtcdCanSpare(t *testing.T) {
	for name, c := range map[string]struct {
		standbyMS, thirdMS string
		members            int
		failing            string // the host whose member is down
		want               bool
	}{
		"a distant third host":       {"90", "280", 3, "", true},
		"one data center":            {"0", "1", 3, "", false},
		"a distant standby":          {"280", "90", 3, "", false},
		"an unreachable third host":  {"90", "", 3, "", false},
		"no third member":            {"90", "280", 2, "", false},
		"the primary's member fails": {"90", "280", 3, "primary", false},
		"the standby's member fails": {"90", "280", 3, "standby", false},
	} {
		t.Run(name, func(t *testing.T) {
			f := fleetOf()
			for i, role := range []string{"primary", "standby", "third"} {
				h := localHost(t, role, fmt.Sprintf(`etcd_members() { [ %q != %q ]; }
					round_trip() { if [ "$1" = 192.0.2.2 ]; then echo %s; else echo %s; fi; }`, role, c.failing, c.standbyMS, c.thirdMS))
				h.address = netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
				h.database.isEtcdMember = i < c.members
				f.hosts = append(f.hosts, h)
			}
			got := inService{fleet: f}.distantEtcdMember(f.hosts[0], f.hosts[1])
			if (got != nil) != c.want || got != nil && got != f.hosts[2] {
				t.Errorf("got %v, want the third host: %t", got, c.want)
			}
		})
	}
}
