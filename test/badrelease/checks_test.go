//go:build e2e

package badrelease

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// soon is the time after the rollback in which all that has waited takes effect. A loaded sender tries at least every 30 seconds.
	soon = 40 * time.Second
	// pace is the longest delay of anything in a lobby.
	pace = 2 * time.Second
	// commitDelay is how long the changes of a tick or a timer may wait for their commit, and so do their posts.
	commitDelay = time.Second
)

func (r *round) check(t *testing.T) {
	for _, err := range r.readErrs {
		t.Errorf("after the rollback, %v", err)
	}
	if r.hits.Load() == 0 {
		t.Error("the bad release has never failed")
	}
	if !strings.Contains(r.logs.String(), bugText) {
		t.Error("no backend has logged the bug")
	}

	outcomes := map[outcome]int{}
	for _, e := range r.entries {
		outcomes[e.outcome]++
		for _, problem := range r.problemsOf(e) {
			t.Errorf("the move %s from %s to %s, sent at %v and %s: %s", e.ID, e.room, e.To, e.sent.Sub(r.start), e.outcome, problem)
		}
	}
	t.Logf("%d failures; moves: %v", r.hits.Load(), outcomes)

	if longest := time.Duration(r.contents["lobby:east"].LongestTick) * time.Millisecond; longest < tickInterval || longest > tickInterval+pace {
		t.Errorf("the lobby's longest tick took %v, want %v", longest, tickInterval)
	}
}

// trail has the times at which a move has taken each of its effects.
type trail struct{ played, posted, received, refunded []time.Time }

func (r *round) trailOf(e entry) trail {
	times := func(room, effect string) (list []time.Time) {
		for _, ms := range r.contents[room].Effects[effect+" "+e.ID] {
			list = append(list, time.UnixMilli(ms))
		}
		return list
	}
	return trail{times(e.room, "played"), times(e.room, "posted"), times(e.To, "received"), times(e.room, "refunded")}
}

func (r *round) problemsOf(e entry) (problems []string) {
	tr := r.trailOf(e)
	for _, problem := range []string{r.checkOutcome(e), checkCounts(e, tr), r.checkRefund(e, tr), r.checkTimes(e, tr)} {
		if problem != "" {
			problems = append(problems, problem)
		}
	}
	return problems
}

func (r *round) throwsIn(handlers ...string) bool {
	return slices.ContainsFunc(handlers, func(h string) bool { return slices.Contains(r.bug.Handlers, h) })
}

func (r *round) metBadRelease(e entry) bool { return e.sent.Sub(r.start) > deployAt }

func isLobby(room string) bool { return strings.HasPrefix(room, "lobby:") }

// checkOutcome checks what the player was told.
func (r *round) checkOutcome(e entry) string {
	switch {
	case isLobby(e.room) && e.answered.Sub(e.sent) > pace:
		return fmt.Sprint("a lobby has answered after ", e.answered.Sub(e.sent))
	case isLobby(e.room) || !r.metBadRelease(e):
		if e.outcome != acknowledged {
			return "a room without the bug must acknowledge it"
		}
	case e.isMessage && r.throwsIn("message"):
		if e.outcome != skipped {
			return "its handler has thrown, so the client must learn that it was skipped"
		}
	case e.outcome == skipped && !r.throwsIn("save"): // a message after which save fails counts as its cause
		return "its handler has not thrown"
	}
	return ""
}

// checkCounts checks that a move has all its effects once, or has none.
func checkCounts(e entry, tr trail) string {
	ended := len(tr.received) + len(tr.refunded)
	counts := []int{len(tr.played), len(tr.posted), ended}
	if e.room == "match" { // it is deleted, so only its post shows what it has done
		counts = []int{ended}
	}

	once := slices.Min(counts) == 1 && slices.Max(counts) == 1
	never := slices.Max(counts) == 0
	if once && e.outcome != skipped || never && e.outcome != acknowledged {
		return ""
	}
	return fmt.Sprintf("played %d times, posted %d, received %d and refunded %d", len(tr.played), len(tr.posted), len(tr.received), len(tr.refunded))
}

// checkRefund checks that a wallet takes back only a gift that is refused.
func (r *round) checkRefund(e entry, tr trail) string {
	mustFail := e.To == closedWallet
	switch {
	case mustFail && len(tr.received) > 0:
		return "it has arrived, instead of being refunded"
	case !mustFail && len(tr.refunded) > 0:
		return "it was refunded, instead of being tried again"
	}
	return ""
}

// checkTimes checks that a move has had its effects in time.
func (r *round) checkTimes(e entry, tr trail) string {
	due := e.sent
	switch e.Via {
	case "alarm":
		due = time.UnixMilli(e.Due)
	case "tick":
		due = due.Add(tickInterval + commitDelay)
	case "do":
		due = due.Add(doDelay + commitDelay)
	}

	deadline := due.Add(pace)
	isHealthy := isLobby(e.room) && isLobby(e.To) || deadline.Sub(r.start) < deployAt-overlap
	if afterRollback := r.start.Add(rollbackAt + soon); !isHealthy && deadline.Before(afterRollback) {
		deadline = afterRollback
	}

	for _, at := range slices.Concat(tr.posted, tr.received, tr.refunded) {
		if at.After(deadline) {
			return fmt.Sprintf("it has an effect at %v, want none after %v", at.Sub(r.start), deadline.Sub(r.start))
		}
	}
	return ""
}
