package server

import (
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

func TestKeyThatIsKeptForRenewalsVerifiesNoToken(t *testing.T) {
	keys := tokenKeys{lifetime: loopbackConfig().keyLifetime()}
	retiredFor := func(d time.Duration) *placement.Key { return &placement.Key{Retired: time.Now().Add(-d).Unix()} }
	if !keys.verifies(&placement.Key{}) || !keys.verifies(retiredFor(47*time.Hour)) || keys.verifies(retiredFor(49*time.Hour)) {
		t.Error("a key must verify tokens until 48 h after its retirement, and no longer")
	}
}
