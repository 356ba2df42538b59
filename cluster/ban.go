package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/trunkline-edge/trunkline/internal/limits/ratelimit"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// PutBan creates or replaces a user's ban. It returns an error if the ban is invalid or exceeds the app's or the cluster's limit of bans,
// and placement.ErrNoApp if the app is not in the table.
func (p *Proposer) PutBan(ctx context.Context, ban placement.Ban) error {
	err := checkBan(ban)
	if err == nil {
		err = p.makeRoomForBan(ctx, ban)
	}
	if err == nil {
		err = checkBanShare(p.table, ban)
	}
	if err == nil {
		err = outcomeError(p.commitOnce(ctx, &placement.PutBan{Ban: ban}))
	}
	if errors.Is(err, placement.ErrFull) {
		err = fmt.Errorf("the limit of %d bans per app or %d per cluster is reached; lift a ban with 'trunkline users unban'",
			placement.MaxBansPerApp, placement.MaxBans)
	}
	return wrapf(err, "ban user")
}

// RemoveBan lifts a user's ban. It returns placement.ErrStale if the user has no ban.
func (p *Proposer) RemoveBan(ctx context.Context, app wire.AppID, user string) error {
	err := checkBan(placement.Ban{User: user})
	if err == nil {
		err = outcomeError(p.commitOnce(ctx, &placement.RemoveBan{App: app, User: user}))
	}
	return wrapf(err, "unban user")
}

func checkBan(ban placement.Ban) error {
	switch {
	case ban.User == "" || len(ban.User) > placement.MaxBanUser:
		return fmt.Errorf("user ID must be 1 to %d bytes, got %d; find the ID with 'trunkline sessions ROOM'", placement.MaxBanUser, len(ban.User))
	case len(ban.Reason) > placement.MaxBanReason:
		return fmt.Errorf("reason must be at most %d bytes, got %d; shorten the reason", placement.MaxBanReason, len(ban.Reason))
	case strings.ContainsFunc(ban.Reason, unicode.IsControl):
		return fmt.Errorf("reason %q contains a control character; use one line of plain text", ban.Reason)
	}
	return nil
}

// checkBanShare returns an error if the app has used its share of placement.MaxBans, the cluster's limit, unless the ban replaces one of
// the same user. Bans that are still being committed do not count, so an app can exceed its share by that number.
func checkBanShare(table *placement.Table, ban placement.Ban) error {
	share := ratelimit.Share{Capacity: placement.MaxBans, Listed: table.IsListed(ban.App)}
	share.OfApp, share.Used = table.BanCounts(ban.App)
	if _, replaces := table.ActiveBan(ban.App, ban.User, 0); replaces || share.HasRoom() {
		return nil
	}
	advice := "lift a ban with 'trunkline users unban'"
	if !share.Listed {
		advice += ", or list the app with 'trunkline apps create'"
	}
	return fmt.Errorf("the app has reached its share of the cluster's limit of %d bans: it has %d of %d; %s", share.Capacity, share.OfApp, share.Used, advice)
}

// makeRoomForBan removes the expired bans if a new one does not fit. Nothing else removes them, so a clock that is briefly ahead lifts no
// ban permanently.
func (p *Proposer) makeRoomForBan(ctx context.Context, ban placement.Ban) error {
	ofApp, total := p.table.BanCounts(ban.App)
	if ofApp < placement.MaxBansPerApp && total < placement.MaxBans && checkBanShare(p.table, ban) == nil {
		return nil
	}
	_, err := p.commit(ctx, &placement.ExpireBans{At: time.Now().Unix()})
	return err
}
