package cluster

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

func TestFullTableKeepsTheKeysOfUnexpiredTokens(t *testing.T) {
	now := time.Now()
	keys := []placement.Key{
		{ID: "n1.1", Lease: 1, Retired: now.Add(-20 * 24 * time.Hour).Unix()},
		{ID: "n1.2", Lease: 2, Retired: now.Add(-time.Minute).Unix()},
		{ID: "n1.3", Lease: 3},
	}
	if got, _ := keyToEvict(keys, now.Add(-Default().KeyLifetime)); got != "n1.1" {
		t.Errorf("evicted %q, want the key whose tokens have expired", got)
	}
	if got, _ := keyToEvict(keys, time.Time{}); got != "n1.2" {
		t.Errorf("evicted %q while all keys have tokens, want the newest retired one", got)
	}
}
