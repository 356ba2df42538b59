package sleep

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/internal/chans"
)

// Until blocks until done returns true, checking again whenever the channel from changed fires. It returns false if the
// timeout expires or ctx ends first.
func Until(ctx context.Context, timeout time.Duration, changed func() <-chan struct{}, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		next := changed()
		if done() {
			return true
		}
		if !chans.Wait(ctx, next) {
			return false
		}
	}
}
