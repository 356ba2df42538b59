package env

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule operators.7: Only a real failure of a proposal is counted, and its cause is logged.
func TestOnlyARealFailureOfAProposalIsCountedAndLogged(t *testing.T) {
	for cause, failures := range map[error]uint64{
		placement.ErrStale: 0, placement.ErrNoApp: 0, context.Canceled: 0,
		placement.ErrUnknown: 3, placement.ErrFull: 3, context.DeadlineExceeded: 3,
	} {
		synctest.Test(t, func(t *testing.T) {
			var log testenv.Buffer
			e := &Env{Log: slog.New(slog.NewTextHandler(&log, nil))}
			e.ctx, e.cancel = context.WithCancel(t.Context())
			for room := range wire.RoomID(3) {
				e.LogFailedProposal("confirm", wire.AppID{1}, room, fmt.Errorf("confirm room: %w", cause))
			}
			e.Stop()
			e.LogFailedProposal("release", wire.AppID{1}, 1, cause)
			if got := e.Stats.ProposalsFailed.Load(); got != failures || strings.Count(log.String(), cause.Error()) != int(min(failures, 1)) {
				t.Errorf("%v: counted %d, and logged %q", cause, got, log.String())
			}
		})
	}
}
