package world

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
)

// TypedRooms selects, in place of an SDK, the backend of a typed game whose lobby creates the matches. [App.PlayTyped] plays it.
const TypedRooms = "typed"

// TypedMatches has what two players have measured in the typed game.
type TypedMatches struct {
	Starts   []time.Duration // for each match, from the call to the lobby until both players have joined
	Seen     []time.Duration // for each move, until the opponent has the new view
	Returns  []time.Duration // for each move, until the call returns
	Backends []string        // for each move, the name of the backend that ran it
}

// PlayTyped lets two players of a region play some matches of [TypedRooms]. The first players of an app open its lobby in their region.
func (a *App) PlayTyped(ctx context.Context, r *Region, matches int) (played TypedMatches, err error) {
	tokens := make([]string, 2)
	for i := range tokens {
		tokens[i], err = sdk.IssueToken(sdk.Secret(a.secret), sdk.UserToken{User: rand.Text(), Lifetime: time.Hour})
		if err != nil {
			return played, err
		}
	}
	config, err := json.Marshal(map[string]any{"URL": r.Node.URL(), "App": a.ID, "Tokens": tokens, "Matches": matches})
	if err != nil {
		return played, err
	}

	w := a.world
	p, err := w.startOn(ctx, r.players, subprocess.Command{
		Name: "typed players in " + r.Name, Path: "node", Args: []string{w.scriptNamed("typed-players.mjs")}, WaitReady: true,
		Env: []string{"WORLD_PLAYERS=" + string(config), "NODE_EXTRA_CA_CERTS=" + w.certFile},
	})
	if err != nil {
		return played, err
	}
	defer p.Kill()

	if err := json.Unmarshal([]byte(p.ReadyLine()), &played); err != nil {
		return played, fmt.Errorf("read the result of the typed players: %w; their output ends with: %s", err, p.Tail())
	}
	return played, nil
}

// scriptNamed returns the path of a file in the directory of Config.Script.
func (w *World) scriptNamed(name string) string {
	return filepath.Join(filepath.Dir(w.config.Script), name)
}
