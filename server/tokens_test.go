package server

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
)

func TestKeyThatIsKeptForRenewalsVerifiesNoToken(t *testing.T) {
	keys := tokenKeys{lifetime: loopbackConfig().keyLifetime()}
	retiredFor := func(d time.Duration) *placement.Key { return &placement.Key{Retired: time.Now().Add(-d).Unix()} }
	if !keys.verifies(&placement.Key{}) || !keys.verifies(retiredFor(47*time.Hour)) || keys.verifies(retiredFor(49*time.Hour)) {
		t.Error("a key must verify tokens until 48 h after its retirement, and no longer")
	}
}

// Rule 41.3: The keys of a revoked node renew no login, even after `force-remove`.
func TestKeyOfARevokedNodeRenewsNoLogin(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		other, keys := c.Follower().Get(), tokenKeys{cluster: c.Leader().Get()}
		name := other.Lease().Node
		if err := other.PutKey(t.Context(), name+".1", make(ed25519.PublicKey, ed25519.PublicKeySize)); err != nil {
			t.Fatal(err)
		}
		if _, ok := keys.findRenewing(name + ".1"); !ok {
			t.Error("the key of another live node renews no login")
		}
		if err := keys.cluster.Revoke(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if _, ok := keys.findRenewing(name + ".1"); ok {
			t.Error("the key of a revoked node renews logins")
		}
		if err := keys.cluster.ForceRemove(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if _, ok := keys.findRenewing(name + ".1"); ok {
			t.Error("the key renews logins again once the name is free")
		}
	})
}

// A boot with a clock that is behind retires the previous key in the distant past.
func TestKeyThatAWrongClockRetiredStillVerifies(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		keys := tokenKeys{cluster: c.Leader().Get(), lifetime: 48 * time.Hour, started: time.Now()}
		name := c.Follower().Get().Lease().Node
		key := &placement.Key{ID: name + ".1", Retired: 1}
		if !keys.verifies(key) {
			t.Error("the key is rejected on the strength of one clock reading")
		}

		if err := keys.cluster.Revoke(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if keys.verifies(key) {
			t.Error("a restart revives the key of a revoked node")
		}
	})
}
