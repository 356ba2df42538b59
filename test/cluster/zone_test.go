//go:build e2e

package cluster

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// resolverConfig configures unbound with a private root zone.
const resolverConfig = `server:
  interface: 127.0.0.1
  directory: ""
  chroot: ""
  username: ""
  use-syslog: no
  do-ip6: no
  module-config: iterator
  cache-max-ttl: %d
auth-zone:
  name: .
  zonefile: root.zone
  for-downstream: no
`

// startResolver runs unbound on host, with a root zone that delegates to the nodes. It obtains the delegation records with
// the dig command from docs/operations/anycast.md.
func (w *scenario) startResolver(host *faultnet.Host) {
	t, dir := w.t, w.t.TempDir()
	var records []byte
	harness.WaitFor(t, "a name server in each region", func() bool {
		records, _ = host.Command("dig", "+tcp", "+noall", "+answer", "+additional", zone, "NS", "@"+w.nodes[0].IP).Output()
		return strings.Count(string(records), "\n") == 2*len(w.nodes)
	})
	harness.Check(t, os.WriteFile(filepath.Join(dir, "root.zone"), append([]byte(". 3600 IN SOA root. root. 1 1 1 86400 1\n"), records...), 0o600))
	harness.Check(t, os.WriteFile(filepath.Join(dir, "unbound.conf"), fmt.Appendf(nil, resolverConfig, testenv.Scale(1, 86400)), 0o600))
	cmd := host.Command("unbound", "-d", "-p", "-c", filepath.Join(dir, "unbound.conf"))
	cmd.Dir = dir
	harness.Start(t, "unbound", cmd, nil)
	harness.WaitFor(t, "the zone to resolve", func() bool { return resolve(t, host, zone) != "" })
}

func resolve(t *testing.T, host *faultnet.Host, name string) string {
	return queryIPv4(t, host, "udp", "127.0.0.1", name, 5*time.Second)
}

// startBrowser starts Chromium on host, configured to use the resolver from startResolver. It returns a function that runs
// JavaScript in the page.
func startBrowser(t *testing.T, host *faultnet.Host) func(code string) string {
	file := filepath.Join(t.TempDir(), "resolv.conf")
	harness.Check(t, os.WriteFile(file, []byte("nameserver 127.0.0.1\n"), 0o644))
	// The bind mount affects only Chromium, which has a mount namespace of its own. The benchmarking flags let
	// the page clear its DNS cache.
	page := harness.OpenPageOn(t, host, "unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, file,
		"chromium", "--no-proxy-server", "--enable-benchmarking", "--enable-net-benchmarking")
	return func(code string) (result string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 3*harness.Timeout)
		defer cancel()
		harness.Check(t, page.Eval(ctx, code, &result))
		return result
	}
}

// trainRoute repeatedly connects to the given node, so that the node can measure the round-trip time. It returns once all
// nodes direct addr to that node's region.
func (w *scenario) trainRoute(from *faultnet.Host, addr netip.Addr, to *harness.Node) {
	w.t.Helper()
	client := http.Client{Timeout: harness.Timeout, Transport: &http.Transport{DialContext: from.Dial, DisableKeepAlives: true}}
	for _, n := range w.nodes {
		harness.WaitFor(w.t, n.Name+" to learn the nearest region", func() bool {
			if reply, err := client.Get("http://" + to.IP + ":8080/livez"); err == nil {
				reply.Body.Close()
			}
			route, err := n.AdminAPI().ExplainDNS(w.t.Context(), addr)
			return err == nil && route.By == "learned" && route.Region == to.Host.Region
		})
	}
}

// Rule 22.8: A browser that knows only the zone continues in its room when its region dies.
//
// A whole region fails without closing its connections. That region contains the browser's node, the room's backend, the
// leader and a name server. To keep the test short, DNS caches expire after one second, except during a soak.
func TestBrowserResolvesTheZoneAndOutlivesItsRegion(t *testing.T) {
	testenv.NeedTools(t, "unbound", "dig")
	w := newScenario(t, threeRegions, "laptop:fra")
	laptop, fra, iad, public := w.net.Host("laptop"), w.nodes[0], w.nodes[1], netip.MustParseAddr("198.51.100.7")
	harness.Check(t, laptop.SetSourceAddr(public)) // nodes measure round-trip times only for clients with public addresses
	w.nodes.AddFlags("--profile", "multi-region", "--dns-zone", zone)
	run := startBrowser(t, laptop)
	w.setLoss(0) // add the delays before the nodes start, because they remember the shortest round-trip time
	w.nodes.Start()
	w.startResolver(laptop)
	app := harness.NewApp("zone")
	backend := harness.Backend{App: app, Name: "backend-1", Region: "fra"}.Attach(t, fra)
	w.trainRoute(laptop, public, fra)
	run(fmt.Sprintf(`globalThis.zone = "http://%s:8080", globalThis.app = %q;
			const { auto } = await import(zone + "/auto.js");
			for (const lists = []; !lists.some((nodes) => nodes.includes(zone.replace("//", "//syd.")));) {
				lists.push(auto(zone));
				// Each list measures the regions in the background, and has no event for its end.
				await new Promise((resolve) => setTimeout(resolve, 1000));
			}
			globalThis.ask = async ({ room, waitFor }, text) => {
				room.send(text);
				const reply = await waitFor((event, message) => event === "message" && message.endsWith(" " + text));
				return room.id + " " + reply.values[0].replace(" " + text, "");
			};`, zone, app.ID))
	w.nodes.WaitHealthy()
	harness.WaitFor(t, "the resolver to lead to the nearest region", func() bool { return resolve(t, laptop, zone) == fra.IP })
	before := run(`chrome.benchmarking.clearHostResolverCache();
			globalThis.plain = await join({ app, nodes: [zone] });
			return ask(plain, "before");`)
	if status, err := fra.AdminAPI().Status(t.Context()); err != nil || status.Sessions == 0 || !strings.Contains(before, "backend-1") {
		t.Fatalf("the nearest node has %d sessions (%v), and the reply is %q", status.Sessions, err, before)
	}
	harness.Backend{App: app, Name: "backend-2", Region: "iad"}.Attach(t, iad)

	w.net.Cut(fra.Host, w.net.Hosts...)
	died := fra.Kill()
	backend.Kill()
	after := run(testenv.Scale(`setInterval(() => chrome.benchmarking.clearHostResolverCache(), 1000);`, "") + `return ask(plain, "after");`)
	t.Logf("the room answers again after %v", time.Since(died).Round(time.Millisecond))
	if want := strings.Replace(before, "backend-1", "backend-2", 1); after != want {
		t.Errorf("room, backend and user are %q, want %q", after, want)
	}
	harness.WaitFor(t, "the lease of the dead node to end", func() bool { return iad.Members()[fra.Name].Status == "gone" })
	time.Sleep(200 * time.Millisecond) // the name server caches its list of nodes for 100 ms
	if got := queryIPv4(t, laptop, "tcp", iad.IP, "fra."+zone, harness.Timeout); got == "" || got == fra.IP {
		t.Errorf("the dead region's name resolves to %q", got)
	}
}

// Two nodes are cut off from each other, but still exchange gossip through the leader. Each node must omit the other from
// its DNS answers, even though gossip reports both as live.
//
// Proves rule 22.6.
func TestASilentNodeLeavesTheAnswersWithoutGossip(t *testing.T) {
	w := newScenario(t, threeRegions)
	w.nodes.AddFlags("--profile", "multi-region", "--dns-zone", zone)
	w.nodes.Start()
	harness.WaitFor(t, "all nodes to be live", w.nodes.AllLive)
	iad, syd := w.nodes[1], w.nodes[2]
	harness.WaitFor(t, "the region to be offered", func() bool {
		_, body := syd.Get("/discovery/v2/ping", "")
		return strings.Contains(body, "iad."+zone)
	})
	w.net.Cut(iad.Host, syd.Host)
	harness.WaitWithin(t, 10*time.Second+harness.Slack, "another node in the answers", func() bool {
		got := queryIPv4(t, syd.Host, "tcp", "127.0.0.1", "iad."+zone, harness.Timeout)
		return got != "" && got != iad.IP
	})
}
