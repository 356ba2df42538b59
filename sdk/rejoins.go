package sdk

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// rejoins decides when Handlers.Rejoined runs: once the players of a loaded room have returned, or the wait for them has timed out. For
// that, each commit lists the connected players. It does nothing without the handler. The room's worker owns it.
type rejoins struct {
	worker  *worker               // never changes
	missing map[store.Player]bool // the players who have not returned; nil if the room's earlier players are unknown, and after the handler
	timer   *time.Timer           // limits the wait; nil without one
	enabled bool                  // the room's kind has the handler; set before the first handler
	done    bool                  // the handler has run, or never will
}

// playerOf returns the stored identity of a client's player: a hash of its user ID, or of its client ID if it has no user. The user ID
// alone counts because the user may return with another client.
func playerOf(c clientKey) store.Player {
	if c.User != "" {
		c.ID = wire.ClientID{}
	}
	hash := hashFields([]byte(c.User), c.ID[:])
	return store.Player(hash[:])
}

// expect notes the players who were connected at the room's last commit as those whose return Handlers.Rejoined waits for. A room without
// a commit waits for nobody. If the commit has no such list, the players stay unknown.
func (j *rejoins) expect(stored store.State) {
	if !j.enabled || stored.Connected == nil && stored.Content != nil {
		return
	}
	j.missing = make(map[store.Player]bool)
	for _, player := range stored.Connected {
		j.missing[player] = true
	}
}

// start begins a loaded room's wait for its players, which ends after wait, or at once if nobody is missing. It is called when the room is
// accepted. A created room, or one without Handlers.Rejoined, does not wait.
func (j *rejoins) start(loaded bool, wait time.Duration) {
	j.done = !loaded || !j.enabled
	if j.done {
		return
	}
	j.timer = time.AfterFunc(wait, j.post)
	j.check()
}

// joined removes a client's player from the missing ones after its Join handler. The last player's return ends the wait.
func (j *rejoins) joined(client clientKey) {
	if len(j.missing) > 0 {
		delete(j.missing, playerOf(client))
		j.check()
	}
}

func (j *rejoins) check() {
	if j.missing != nil && len(j.missing) == 0 {
		j.post()
	}
}

// post queues an evRejoined, so that the joins that are already in the inbox run before the handler.
func (j *rejoins) post() { j.worker.post(event{kind: evRejoined}) }

// finish stops the timer of the wait for the players at an evRejoined, and reports whether Handlers.Rejoined must run now. That is true
// only once, and only in an active room.
func (j *rejoins) finish() (due bool) {
	if j.done {
		return false
	}
	j.stop()
	active := j.worker.beginTask()
	if active {
		j.done = true
		j.missing = nil
	}
	return active
}

func (j *rejoins) stop() { stopTimer(j.timer) }

// connected returns the sorted list of players for a checkpoint: the connected ones, and those who are still expected. A room that is gone
// returns last. The list is nil without Handlers.Rejoined, and while the room waits without a stored list of its earlier players.
func (j *rejoins) connected(last []store.Player, copySessions func() map[clientKey]*Session) []store.Player {
	if !j.enabled || j.missing == nil && !j.done {
		return nil
	}
	sessions := copySessions()
	if sessions == nil {
		return last
	}

	players := slices.AppendSeq([]store.Player{}, maps.Keys(j.missing))
	for client, s := range sessions {
		if s.Connected() {
			players = append(players, playerOf(client))
		}
	}
	slices.SortFunc(players, func(a, b store.Player) int { return bytes.Compare(a[:], b[:]) })
	return slices.Compact(players)
}
