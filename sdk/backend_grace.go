package sdk

import (
	"fmt"
	"time"

	"github.com/trunkline-edge/trunkline/tunnel"
)

func checkGrace(grace time.Duration) error {
	if grace != 0 && grace < tunnel.MinGrace {
		return fmt.Errorf("sdk: BackendConfig.Grace must be at least %v, or 0 for the node's --grace, got %v", tunnel.MinGrace, grace)
	}
	return nil
}

func (b *Backend) warnIfGraceIsIgnored(a *registered) {
	if b.cfg.Grace == 0 || a.SupportsGrace() {
		return
	}
	b.graceWarning.Do(func() {
		b.cfg.Log.Warn("the node at " + a.addr + " is too old for BackendConfig.Grace, so its own --grace applies; upgrade the node")
	})
}
