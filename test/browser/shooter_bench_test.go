//go:build e2e

package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

var shooterPhase = flag.Duration("shooter-phase", 40*time.Second, "how long BenchmarkShooter measures each loss rate")

const (
	shooterOneWay = 40 * time.Millisecond
	// shooterLate is the delay beyond shooterOneWay, in milliseconds, above which a message counts as late.
	shooterLate = 50
)

// BenchmarkShooter lets two windows play one match over a network that loses packets, one over each transport. All processes share a
// clock, so it reports the delays of each direction.
func BenchmarkShooter(b *testing.B) {
	network := faultnet.New(b, 1, "server", "players")
	setLoss := func(percent int) {
		network.SetPaths(func(_, _ *faultnet.Host) netsim.Path {
			return netsim.Path{Delay: shooterOneWay, Loss: float64(percent) / 100}
		})
	}
	setLoss(0)
	url, backend := serveShooter(b, network.Host("server"))
	browser := harness.StartBrowserOn(b, network.Host("players"), "--no-proxy-server", "--ignore-certificate-errors")
	transports, players := []string{"websocket", "webtransport"}, map[string]harness.ShooterWindow{}
	for _, transport := range transports {
		players[transport] = openShooter(b, browser, url)
		players[transport].EnterOver(transport, transport) // the backend's probe names a player's inputs by her nickname
	}

	fmt.Println("| loss | transport | states late | states lost | inputs late | inputs lost | input delay at p99, ms | freezes | longest, ms |")
	for _, loss := range []int{0, 2, 5} {
		setLoss(loss)
		from := time.Now().Add(time.Second)
		phase := period{from.UnixMilli(), from.Add(*shooterPhase).UnixMilli()}
		time.Sleep(*shooterPhase + 3*time.Second) // the measured time, and that for the last messages to arrive
		for _, transport := range transports {
			var page struct{ States, Inputs, Freezes times }
			probe := players[transport].WaitUntil(fmt.Sprintf("%s === %q && JSON.stringify(probe)", harness.ShooterTransport, transport))
			harness.Check(b, json.Unmarshal([]byte(probe), &page))
			states := phase.deliveries(b, backend.times("states"), page.States)
			inputs := phase.deliveries(b, page.Inputs, backend.times(transport))
			freezes := phase.freezes(page.Freezes, page.States)
			fmt.Printf("| %d%% | %s | %s | %s | %d | %d | %d |\n", loss, transport, states.shares(), inputs.shares(),
				inputs.delays[len(inputs.delays)*99/100], len(freezes), slices.Max(append(freezes, 0)))
		}
	}
	b.ReportMetric(0, "ns/op")
}

// serveShooter builds the shooter with its probes, and starts its node and its backend.
func serveShooter(b *testing.B, host *faultnet.Host) (url string, backend *backendProbe) {
	dir := newShooter(b)
	for entry, probe := range map[string]string{"web/main.tsx": "shooter-page-probe.js", "server/main.ts": "shooter-backend-probe.js"} {
		copyTestdata(b, probe, dir)
		code, err := os.ReadFile(filepath.Join(dir, entry))
		harness.Check(b, err)
		harness.Check(b, os.WriteFile(filepath.Join(dir, entry), fmt.Appendf(code, "import \"../%s\";\n", probe), 0o600))
	}
	runIn(b, dir, "npm", "run", "build")

	node := harness.NewServeOn(b, host)
	node.Args = []string{"dev", "--allow-remote", "--static", filepath.Join(dir, "dist", "web")}
	node.Start()
	backend = new(backendProbe)
	cmd := host.Command("node", filepath.Join(dir, "dist", "server", "main.js"))
	cmd.Env = append(os.Environ(), "NODE_URL=http://127.0.0.1:8080", "APP_SECRET="+harness.DevApp.Secret,
		"STORE_DIR="+harness.MemoryDir(b), "MATCH_SECONDS=3600")
	harness.Start(b, "backend", cmd, backend.Add)
	return "https://" + node.Client, backend
}

// times maps the number of a tick or an input to a Unix time in milliseconds.
type times map[int]int64

// backendProbe has the lines that the backend has printed.
type backendProbe struct{ eventlog.Log[string] }

// times returns when the "states" have left, or when the inputs of a player have arrived.
func (p *backendProbe) times(stream string) times {
	found := times{}
	for _, line := range p.All() {
		var number int
		var at int64
		if _, err := fmt.Sscanf(line, "probe "+stream+" %d %d", &number, &at); err == nil {
			found[number] = at
		}
	}
	return found
}

// period is a range of Unix times in milliseconds.
type period struct{ from, to int64 }

func (p period) has(at int64) bool { return at >= p.from && at < p.to }

// deliveries describes the messages of one direction.
type deliveries struct {
	sent, late int
	delays     []int64 // of those that have arrived, beyond shooterOneWay, in milliseconds and sorted
}

func (p period) deliveries(b *testing.B, sent, arrived times) (d deliveries) {
	for number, at := range sent {
		if !p.has(at) {
			continue
		}
		d.sent++
		if arrival, ok := arrived[number]; ok {
			delay := arrival - at - shooterOneWay.Milliseconds()
			d.delays = append(d.delays, delay)
			if delay > shooterLate {
				d.late++
			}
		}
	}
	if len(d.delays) == 0 {
		b.Fatalf("none of %d messages has arrived", d.sent)
	}
	slices.Sort(d.delays)
	return d
}

// shares returns the cells for the late and the lost messages.
func (d deliveries) shares() string {
	percent := func(count int) float64 { return 100 * float64(count) / float64(d.sent) }
	return fmt.Sprintf("%.1f%% | %.1f%%", percent(d.late), percent(d.sent-len(d.delays)))
}

// freezes returns the length of each freeze in milliseconds. A freeze begins when the screen shows the newest state, and ends when the
// next one arrives.
func (p period) freezes(began, arrived times) (lengths []int64) {
	ticks := slices.Sorted(maps.Keys(arrived))
	for i, tick := range ticks[:len(ticks)-1] {
		if p.has(began[tick]) {
			lengths = append(lengths, arrived[ticks[i+1]]-began[tick])
		}
	}
	return lengths
}
