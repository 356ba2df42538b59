package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

func TestExpiredBansAreSwept(t *testing.T) {
	clock := newClock()
	l := startNode(t, Config{Now: clock.now})
	l.registerLegacy("a")
	for user, duration := range map[string]time.Duration{"ann": time.Minute, "bob": time.Hour} {
		l.must(l.PutBan(t.Context(), placement.Ban{App: app, User: user, Expires: clock.now().Add(duration).Unix()}))
	}
	clock.add(time.Minute)
	l.must((&sweeper{Leader: l.leader}).sweep(t.Context()))
	if bans := l.Table().Bans(func(placement.Ban) bool { return true }); len(bans) != 1 || bans[0].User != "bob" {
		t.Errorf("got bans %v, want only bob's ban", bans)
	}
}

// Nodes of version 0.1.0 cannot enforce a ban.
func TestBanIsRejectedDuringAnUpgrade(t *testing.T) {
	l := startNode(t, Config{Level: 1})
	l.registerLegacy("a")
	err := l.PutBan(t.Context(), placement.Ban{App: app, User: "ann"})
	if err == nil || !strings.Contains(err.Error(), "upgrade all nodes") {
		t.Errorf("got %v, want advice to upgrade", err)
	}
}
