package sdk

import (
	"context"
	"errors"

	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// registered is a tunnel that a node has accepted.
type registered struct {
	*tunnel.Attachment
	addr string
}

// awaitReplacement tries each address once for every GoAway on old. The rooms keep running on old in the meantime. It returns
// the first new tunnel after closing old, or nil if old has ended without a replacement.
func (b *Backend) awaitReplacement(ctx context.Context, old *attachment, retry *backoff) *registered {
	for {
		select {
		case <-old.tun.Done():
			return nil
		case <-old.goAway:
		}
		for range retry.addrs { // the current address comes last, and may lead to another node by now
			next, keepOld := b.tryReplacement(ctx, old.tun, retry)
			if !keepOld {
				old.tun.Close("going_away")
				return next
			}
		}
	}
}

// tryReplacement registers at the next address. keepOld is true if the registration certainly had no effect.
//
// Once the table has the new tunnel, the new node decides when the rooms move. The old node may not know that yet, so the
// backend ignores its grants from the moment it sends the registration.
func (b *Backend) tryReplacement(ctx context.Context, old *tunnel.Attachment, retry *backoff) (next *registered, keepOld bool) {
	addr, sent := retry.rotate(), false
	next, err := b.register(ctx, addr, retry, func() {
		sent = true
		old.IgnoreGrants(true)
	})
	if err == nil || ctx.Err() != nil { // during a shutdown, the old tunnel must still announce the exit
		return next, next == nil
	}
	b.cfg.Log.Warn("cannot move the tunnel to "+addr, "err", err)
	if refusal, ok := errors.AsType[*tunnel.CodeError](err); sent && (!ok || refusal.Code != wire.CodeRestart) {
		return nil, false
	}
	old.IgnoreGrants(false)
	return nil, true
}
