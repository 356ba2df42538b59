package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

// This file is the part of `trunkline rebalance` that plans moves of rooms back to their home regions.

// A planned move either returns a room to its home region, or evens out the backends' load. These are the values of plannedMove.Reason.
const (
	reasonHome = "home"
	reasonLoad = "load"
)

const (
	// ownReturnWait is how long rebalance waits, after a failed move, for a room with a named home to return there by itself.
	ownReturnWait = 3 * time.Second
	ownReturnPoll = 500 * time.Millisecond
)

func isAway(r admin.Room) bool { return r.Home.Region != "" && r.Home.Region != r.Region }

// planReturns plans moves that bring rooms back to backends in their home regions, as far as those backends have spare capacity. Rooms with
// a named home go first, and then those with more sessions. It updates the shares, so that the balancing step does not move them again.
func planReturns(shares []*backendShare) (plan []plannedMove) {
	type exile struct {
		admin.Room
		from *backendShare
	}
	var exiles []exile
	for _, s := range shares {
		for _, r := range s.movable {
			if isAway(r) {
				exiles = append(exiles, exile{r, s})
			}
		}
	}
	slices.SortStableFunc(exiles, func(a, b exile) int { return compareUrgency(a.Room, b.Room) })

	isPlanned := map[[2]string]bool{}
	for _, e := range exiles {
		to := homeShare(shares, e.Room, e.from.backend)
		if to == nil {
			continue
		}

		move := planMove(e.Room, to.backend)
		move.Reason = reasonHome
		move.Home = e.Home
		plan = append(plan, move)
		isPlanned[[2]string{e.App, e.Room.Room}] = true
		e.from.count--
		to.count++
	}

	for _, s := range shares {
		s.movable = slices.DeleteFunc(s.movable, func(r admin.Room) bool { return isPlanned[[2]string{r.App, r.Room}] })
	}
	return plan
}

// compareUrgency sorts rooms with a named home first, since they would return by themselves anyway, and then rooms with more sessions.
func compareUrgency(a, b admin.Room) int {
	rank := map[admin.HomeSource]int{admin.HomeNamed: -1}
	return cmp.Or(cmp.Compare(rank[a.Home.Source], rank[b.Home.Source]), cmp.Compare(b.Sessions, a.Sessions))
}

// homeShare returns the emptiest backend in a room's home region that takes rooms and is not full, or nil. It prefers backends with the
// version of the room's current backend, and accepts only those if the room requires a version.
func homeShare(shares []*backendShare, r admin.Room, from admin.Backend) *backendShare {
	var fit, sameVersion []*backendShare
	for _, s := range shares {
		b := s.backend
		isAtHome := b.App == r.App && b.Region == r.Home.Region
		if !isAtHome || !takesRooms(b) {
			continue
		}
		// Load is in thousandths of the backend's capacity.
		isFull := s.utilization(1) > 1 || b.Load >= 1000
		if isFull {
			continue
		}
		fit = append(fit, s)
		if b.Version == from.Version {
			sameVersion = append(sameVersion, s)
		}
	}

	if len(sameVersion) > 0 || r.RequiredVersion != "" {
		fit = sameVersion
	}
	if len(fit) == 0 {
		return nil
	}
	return emptiestShare(fit)
}

// dropOwnReturns returns the failed moves without those whose rooms have meanwhile returned to their home regions by themselves. Only rooms
// with a named home do that, and it waits up to ownReturnWait for them.
func dropOwnReturns(ctx context.Context, client *admin.Client, left []plannedMove) []plannedMove {
	returnsByItself := func(p plannedMove) bool { return p.Reason == reasonHome && p.Home.Source == admin.HomeNamed }
	hasReturned := func(p plannedMove) bool {
		if !returnsByItself(p) {
			return false
		}
		found, err := client.FindRoom(ctx, p.App, p.Room)
		return err == nil && len(found) == 1 && found[0].Region == p.Home.Region
	}

	for end := time.Now().Add(ownReturnWait); ; {
		left = slices.DeleteFunc(left, hasReturned)
		if !slices.ContainsFunc(left, returnsByItself) || time.Now().After(end) || !chans.Sleep(ctx, ownReturnPoll) {
			return left
		}
	}
}

// describeReason returns the text for the column WHY of a planned move: the room's home, or that the move evens out the backends.
func describeReason(p plannedMove) string {
	if p.Reason == reasonHome {
		return "its home is " + formatHome(p.Home)
	}
	return "evens out the backends"
}

func formatHome(home admin.RoomHome) string {
	if home.Region == "" {
		return "-"
	}
	return home.Region + " (" + string(home.Source) + ")"
}
