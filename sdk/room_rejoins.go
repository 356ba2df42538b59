package sdk

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// rejoins calls Handlers.Rejoined when the players of a loaded room have returned. For that, each commit lists the connected
// players. It does nothing without the handler. The room's worker owns it.
type rejoins struct {
	room    *Room
	missing map[store.Player]bool // nil if the room's earlier players are unknown
	timer   *time.Timer           // limits the wait
	done    bool
}

// playerOf identifies a client by its user, who may return with another client.
func playerOf(c clientKey) store.Player {
	if c.User != "" {
		c.ID = wire.ClientID{}
	}
	hash := hashFields([]byte(c.User), c.ID[:])
	return store.Player(hash[:])
}

// expect takes the players from the room's last commit. A room without a commit has none.
func (j *rejoins) expect(stored store.State) {
	if j.room.b.handlers.Rejoined == nil || stored.Connected == nil && stored.Content != nil {
		return
	}
	j.missing = make(map[store.Player]bool)
	for _, player := range stored.Connected {
		j.missing[player] = true
	}
}

// start is called when the room is accepted.
func (j *rejoins) start(loaded bool) {
	j.done = !loaded || j.room.b.handlers.Rejoined == nil
	if j.done {
		return
	}
	j.timer = time.AfterFunc(j.room.b.cfg.RejoinWait, j.post)
	j.check()
}

// joined is called after a client's Join handler.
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

// post lets the joins that are already waiting come first.
func (j *rejoins) post() { j.room.post(event{kind: evTask, do: j.finish}) }

func (j *rejoins) finish() {
	if j.done {
		return
	}
	j.stop()
	r := j.room
	r.trace.begin(wire.HandlerDo, clientKey{}, 0)
	if r.inPhase(phaseActive) {
		j.done, j.missing = true, nil
		r.guard().callTimer("Rejoined", wire.HandlerRejoined, func() { r.b.handlers.Rejoined(r) })
	}
}

func (j *rejoins) stop() { stopTimer(j.timer) }

// changed is called when a session has connected or disconnected.
func (j *rejoins) changed() {
	if j.room.b.handlers.Rejoined != nil {
		j.room.commits.Changed()
	}
}

// connected returns the list for a checkpoint, with the players who are still expected. A room that is gone keeps its last list.
func (j *rejoins) connected(last []store.Player) []store.Player {
	if j.room.b.handlers.Rejoined == nil || j.missing == nil && !j.done {
		return nil
	}
	sessions := j.room.copySessions()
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
