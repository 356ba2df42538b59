//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	zone         = "play.example.com"
	anycastAddr  = "203.0.113.53"
	anycastFiles = "../../deploy/terraform/modules/node/anycast/"
)

// routerConfig configures BIRD on the provider's router. Among equal routes it prefers the lowest address: n1, then n2.
const routerConfig = `router id 10.78.0.1;
log stderr all;
protocol device {}
protocol bfd { interface "*" { interval 200 ms; multiplier 3; }; }
protocol kernel { ipv4 { export all; }; }
template bgp region { local as 64500; passive; bfd on; error wait time 1, 1; ipv4 { import all; export none; }; }
`

// queryIPv4 queries a DNS server for the IPv4 address of name, and returns "" on failure. It ignores replies from any
// address other than the server's.
func queryIPv4(t *testing.T, from *faultnet.Host, network, server, name string, timeout time.Duration) string {
	conn, err := from.Dial(t.Context(), network, server+":53")
	if err != nil {
		return ""
	}
	defer conn.Close()
	answer, _, err := (&dns.Client{Timeout: timeout}).ExchangeWithConn(new(dns.Msg).SetQuestion(name+".", dns.TypeA), &dns.Conn{Conn: conn})
	if err != nil || len(answer.Answer) != 1 {
		return ""
	}
	return answer.Answer[0].(*dns.A).A.String()
}

// bgpSpeaker is a host that runs the BGP daemon BIRD. If the host has a node, it also runs the trunkline-anycast service.
type bgpSpeaker struct {
	t             *testing.T
	host          *faultnet.Host
	dir           string
	bird, service *harness.Process
}

func startBGPSpeaker(t *testing.T, host *faultnet.Host, config string) *bgpSpeaker {
	s := &bgpSpeaker{t: t, host: host, dir: t.TempDir()}
	harness.Check(t, os.WriteFile(filepath.Join(s.dir, "bird.conf"), []byte(config), 0o600))
	s.startBIRD()
	return s
}

func (s *bgpSpeaker) startBIRD() {
	cmd := s.host.Command("bird", "-f", "-c", "bird.conf", "-s", "bird.ctl")
	cmd.Dir = s.dir // an absolute path could exceed the length limit for Unix sockets
	s.bird = harness.Start(s.t, "bird-"+s.host.Name, cmd, nil)
}

// unitCommand returns the command that the systemd unit trunkline-anycast.service sets for key, such as ExecStart.
func (s *bgpSpeaker) unitCommand(key string) *exec.Cmd {
	text, err := os.ReadFile(anycastFiles + "trunkline-anycast.service")
	harness.Check(s.t, err)
	line := regexp.MustCompile(key + `=/usr/local/bin/(\S+) (\S+)`).FindStringSubmatch(string(text))
	script, err := filepath.Abs(anycastFiles + line[1])
	harness.Check(s.t, err)
	cmd := s.host.Command(script, line[2])
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "ANYCAST_ADDR="+anycastAddr, "BIRD_SOCKET=bird.ctl")
	return cmd
}

// startAnycast connects the nodes to the router and starts them, as docs/operations/anycast.md describes.
func (w *scenario) startAnycast(router *faultnet.Host) (speakers []*bgpSpeaker) {
	t, config := w.t, routerConfig
	template, err := os.ReadFile(anycastFiles + "bird.conf.tftpl")
	harness.Check(t, err)
	listen := [][]string{{"--dns-addr", anycastAddr + ":53"}, {"--dns-addr", ":53"}, {"--bind-addr", w.nodes[2].IP + "," + anycastAddr}}
	for i, n := range w.nodes {
		own, gateway, err := n.Host.AddUplink(router)
		harness.Check(w.t, err)
		values := map[string]string{"prefix": "203.0.113.0/24", "local_addr": own.String(), "local_as": "64501", "peer_addr": gateway.String(), "peer_as": "64500"}
		config += fmt.Sprintf("protocol bgp %s from region { neighbor %s as 64501; }\n", n.Name, own)
		s := startBGPSpeaker(t, n.Host, os.Expand(string(template), func(name string) string { return values[name] }))
		harness.Check(t, s.unitCommand("ExecStartPre").Run())
		s.service = harness.Start(t, "anycast-"+n.Name, s.unitCommand("ExecStart"), nil)
		speakers = append(speakers, s)
		// Each node resolves the name "asked" to its own address, so the response identifies the node that served the query.
		n.Args = append(append(n.Args, listen[i]...), "--dns-zone", zone, "--dns-ns", "asked="+n.IP, "--drain", "1m")
	}
	startBGPSpeaker(t, router, config)
	w.nodes.Start().WaitHealthy()
	return speakers
}

// Rule 22.7: With anycast, queries reach another region when a node drains or dies.
//
// The time limits allow for a busy machine, but stay below the node's drain time and the BGP hold time.
func TestAnycastQueriesReachAnotherRegion(t *testing.T) {
	testenv.NeedTools(t, "bird")
	w := newScenario(t, threeRegions, "router:fra", "client:fra")
	router, client, first := w.net.Host("router"), w.net.Host("client"), w.nodes[0]
	_, _, err := client.AddUplink(router)
	harness.Check(t, err)
	speakers := w.startAnycast(router)
	reaches := func(n *harness.Node) {
		t.Helper()
		for _, network := range []string{"udp", "tcp"} {
			harness.WaitFor(t, "queries by "+network+" to reach "+n.Name, func() bool {
				return queryIPv4(t, client, network, anycastAddr, "asked."+zone, time.Second) == n.IP
			})
		}
	}
	moves := func(what string, promise time.Duration, fault func()) {
		t.Helper()
		reaches(first)
		begun := time.Now()
		fault()
		took := firstResponseExcept(t, client, first).Sub(begun)
		t.Logf("%s: another region answers after %v", what, took.Round(time.Millisecond))
		if took > promise+2*harness.Slack {
			t.Errorf("%s: want %v", what, promise)
		}
		reaches(w.nodes[1])
	}

	w.startWorkload(workloadConfig{backends: 1, players: 1, clientNodes: w.nodes[:1]}).stopRequests() // a node without clients would exit without draining
	moves("the node drains", 100*time.Millisecond, first.Terminate)
	if !first.Running() {
		t.Error("the route was withdrawn only after the node exited")
	}
	first.Kill()
	first.Start()
	moves("the process dies", time.Second, func() { first.Kill() })
	first.Start()
	speakers[0].bird.Kill() // the service must enable the route again after BIRD restarts
	reaches(w.nodes[1])
	speakers[0].startBIRD()
	moves("the machine dies", time.Second, func() {
		speakers[0].bird.Signal(syscall.SIGSTOP) // SIGKILL would close the connection to the router
		first.Signal(syscall.SIGSTOP)
	})

	speakers[1].service.Kill()
	harness.Check(t, speakers[1].unitCommand("ExecStopPost").Run())
	reaches(w.nodes[2])
}

// firstResponseExcept queries the anycast address every 10 ms, ignoring responses from the given node. It returns the time
// at which another node first responded.
func firstResponseExcept(t *testing.T, client *faultnet.Host, except *harness.Node) time.Time {
	t.Helper()
	var responses eventlog.Log[time.Time]
	stop := harness.RunEvery(t, 10*time.Millisecond, func(int) {
		go func() {
			if got := queryIPv4(t, client, "udp", anycastAddr, "asked."+zone, time.Second); got != "" && got != except.IP {
				responses.Add(time.Now())
			}
		}()
	})
	defer stop()
	return harness.WaitNext(t, "a response from another node", &responses)
}
