//go:build e2e

package packages

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// ledger controls the bots in testdata/ledger. Some play the starter's matches, and the others append unique IDs to ledger rooms.
type ledger struct {
	t         testing.TB
	bots      *harness.Process
	responses eventlog.Log[string]
}

type ledgerOptions struct {
	Groups     []botGroup `json:"groups"`
	IntervalMS int        `json:"intervalMs"` // between a bot's calls. If it is 0, bots call only during awaitProgress.
	UnloadMS   int        `json:"unloadMs"`   // must exceed the backends' releaseAfter
}

// botGroup is two players, who play the project's game and write to a ledger each. They try their nodes in order.
type botGroup struct {
	Name  string   `json:"name"`
	Nodes []string `json:"nodes"`
}

type ledgerResponse struct {
	PausesMS      map[string]struct{ Call, Join, Search int } // by bot
	Reconnections map[string]int                              // by bot
	Calls, Moves  int                                         // that were acknowledged and checked
	Problems      []string
}

// addLedger adds the ledger room and the bots to the project. Call it before the deploy.
func (g *deployedGame) addLedger() {
	source, err := filepath.Abs("testdata/ledger")
	harness.Check(g.t, err)
	g.run(fmt.Sprintf("mkdir bots; cp %q/*.mjs bots; cp %[1]q/ledger.ts server", source))
	g.write("server/rooms.ts", `import { Ledger } from "./ledger.ts";`+g.read("server/rooms.ts"))
	g.replace("server/rooms.ts", "rooms = {", "rooms = { ledger: Ledger,")
}

// startLedger starts a group of bots for each region, and returns once all are playing. A group connects to its region's node, so its
// rooms start there, and falls back to the other regions. The game must be deployed withZone.
func (g *deployedGame) startLedger(regions ...string) *ledger {
	g.t.Helper()
	options := ledgerOptions{IntervalMS: 100, UnloadMS: 35_000}
	for i, region := range regions {
		group := botGroup{Name: region}
		for _, node := range slices.Concat(regions[i:], regions[:i]) {
			group.Nodes = append(group.Nodes, "https://"+node+"."+zone)
		}
		options.Groups = append(options.Groups, group)
	}
	g.write("bots/root.pem", g.world.issued.rootPEM)
	return g.startBots(g.world.players, options, "NODE_EXTRA_CA_CERTS=bots/root.pem")
}

func (p project) startBots(host *faultnet.Host, options ledgerOptions, env ...string) *ledger {
	p.t.Helper()
	argument, err := json.Marshal(options)
	harness.Check(p.t, err)
	cmd := host.Command("node", "--experimental-websocket", "--import", "tsx", "bots/main.mjs", string(argument))
	// All bots share one process, in which a slow DNS lookup would block the others.
	cmd.Dir, cmd.Env = p.dir, slices.Concat(p.env, env, []string{"UV_THREADPOOL_SIZE=64"})
	l := &ledger{t: p.t}
	l.bots = harness.Start(p.t, "bots", cmd, l.responses.Add)
	l.awaitProgress()
	l.longestPause()
	return l
}

func (l *ledger) send(command string, timeout time.Duration) (response ledgerResponse) {
	l.t.Helper()
	_, err := fmt.Fprintln(l.bots.Stdin, command)
	harness.Check(l.t, err)
	ctx, cancel := context.WithTimeout(l.t.Context(), timeout)
	defer cancel()
	go func() {
		select {
		case <-l.bots.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	line, err := l.responses.Next(ctx)
	if err != nil {
		l.t.Fatalf("the bots exited, or did not respond to %q within %v", command, timeout)
	}
	harness.Check(l.t, json.Unmarshal([]byte(line), &response))
	return response
}

// awaitProgress waits until every bot has made a new call and got its reply.
func (l *ledger) awaitProgress() {
	l.t.Helper()
	l.send("progress", 2*time.Minute)
}

// longestPause returns the longest time that a bot has waited for a reply or a join since the last call, including unfinished waits.
func (l *ledger) longestPause() time.Duration {
	l.t.Helper()
	pauses, longest := l.send("pauses", harness.Timeout).PausesMS, 0
	for _, pause := range pauses {
		longest = max(longest, pause.Call, pause.Join, pause.Search)
	}
	l.t.Logf("longest calls, joins and searches in ms: %v", pauses)
	return time.Duration(longest) * time.Millisecond
}

// reconnections returns how often the bots of a group have lost a connection.
func (l *ledger) reconnections(group string) (count int) {
	l.t.Helper()
	for name, n := range l.send("reconnections", harness.Timeout).Reconnections {
		if strings.HasPrefix(name, group+"-") {
			count += n
		}
	}
	return count
}

// excuseOutage forgets the calls that have failed and the rooms that have closed so far, but nothing that was lost or duplicated.
func (l *ledger) excuseOutage() {
	l.t.Helper()
	l.awaitProgress()
	l.t.Logf("excused: %q", l.send("excuse", harness.Timeout).Problems)
	l.longestPause()
}

// audit returns all problems since the start. It takes about UnloadMS, because the ledger rooms must hibernate so that their state
// comes from the store. The bots keep playing meanwhile.
func (l *ledger) audit() ledgerResponse {
	l.t.Helper()
	return l.send("audit", 5*time.Minute)
}

// check fails the test if an acknowledged call was lost, a call ran twice or failed, or a bot's room closed.
func (l *ledger) check() {
	l.t.Helper()
	found := l.audit()
	if len(found.Problems) > 0 || found.Calls == 0 || found.Moves == 0 {
		l.t.Fatalf("%d calls and %d moves had %d problems:\n%.6000s", found.Calls, found.Moves, len(found.Problems), strings.Join(found.Problems, "\n"))
	}
	l.t.Logf("%d acknowledged calls are each in the store once, and no view lacked any of %d acknowledged moves", found.Calls, found.Moves)
}
