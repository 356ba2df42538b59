package cluster

import (
	"testing"
	"time"
)

func TestSlowLeaderIsNoRenewedPeer(t *testing.T) {
	status := func(node string, leaseLeft int64) NodeStatus {
		return NodeStatus{Node: node, Leader: "n1", LeaseLeft: leaseLeft}
	}
	const fresh, late = 5900, 3000
	for name, tc := range map[string]struct {
		answers []NodeStatus
		want    bool
	}{
		"the leader renews only itself": {[]NodeStatus{status("n1", fresh), status("n2", late), status("n3", late)}, false},
		"the other follower is renewed": {[]NodeStatus{status("n1", fresh), status("n2", fresh), status("n3", late)}, true},
		"only the leader answers":       {[]NodeStatus{status("n1", fresh), status("n3", late)}, true},
		"only this node answers":        {[]NodeStatus{status("n3", fresh)}, false},
	} {
		if got := hasRenewedPeer("n3", tc.answers, 400*time.Millisecond, TimesOf(0)); got != tc.want {
			t.Errorf("%s: a peer is renewed: %v, want %v", name, got, tc.want)
		}
	}
}
