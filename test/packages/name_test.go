//go:build e2e

package packages

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// nameCase describes the world in which setup.sh checks game.example.com. Its records are separated by commas, and name the addresses
// of these hosts: SERVER is being set up, NAT and PROXY forward port 80 to it, OTHER has a web server of its own, and DEAD has none.
type nameCase struct {
	zone, cache string // the records of the zone's name server and of the server's resolver
	hosts       string // the server's /etc/hosts
	isZoneAway  bool   // a firewall lets only the resolver's queries out
	hasNode     bool   // a node of an earlier setup has port 80
	problem     string // empty if the check must pass
}

func TestSetupChecksTheNameAsLetsEncryptSeesIt(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "node", "unshare")
	checkName := filepath.Join(releasedScripts(t), "check-name.mjs")
	for name, c := range map[string]nameCase{
		"own address":              {zone: "game A SERVER"},
		"alias":                    {zone: "game CNAME www, www A SERVER", cache: "game CNAME www"},
		"behind a NAT":             {zone: "game A NAT"},
		"behind a proxy with IPv6": {zone: "game A PROXY, game AAAA 2001:db8::1"},
		"old address in the cache": {zone: "game A SERVER", cache: "game A OTHER"},
		"own name in hosts":        {zone: "game A SERVER", hosts: "127.0.1.1 game.example.com"},
		"only the resolver":        {cache: "game A SERVER", isZoneAway: true},
		"node behind a NAT":        {zone: "game A NAT", hasNode: true},

		"no record":               {problem: "has no A or AAAA record yet"},
		"only in cache and hosts": {cache: "game A SERVER", hosts: "SERVER game.example.com", problem: "has no A or AAAA record yet"},
		"loop of aliases":         {zone: "game CNAME www, www CNAME game", problem: "has no A or AAAA record yet"},
		"old server":              {zone: "game A OTHER", problem: "OTHER, where another server answers"},
		"old server and a node":   {zone: "game A OTHER", hasNode: true, problem: "OTHER, where another server answers"},
		"dead address":            {zone: "game A DEAD", problem: "DEAD, which is no address of this server"},
		"old second record":       {zone: "game A SERVER, game A OTHER", problem: "OTHER, where another server answers"},
		"old AAAA record":         {zone: "game A NAT, game AAAA 2001:db8::1", problem: "AAAA record of game.example.com leads to 2001:db8::1"},
		"loopback":                {zone: "game A 127.0.0.1", problem: "no other machine can reach"},
	} {
		t.Run(name, func(t *testing.T) { c.run(t, checkName) })
	}
}

func (c nameCase) run(t *testing.T, checkName string) {
	network := faultnet.New(t, 0, "SERVER", "NAT", "PROXY", "OTHER", "DEAD", "ZONE", "RESOLVER")
	fill := func(text string) string {
		for _, host := range network.Hosts {
			text = strings.ReplaceAll(text, host.Name, host.Addr.String())
		}
		return text
	}
	for name, records := range map[string]string{"ZONE": c.zone, "RESOLVER": c.cache} {
		if name != "ZONE" || !c.isZoneAway {
			startNameServer(t, network.Host(name), fill(name)).set(strings.Split(fill("@ NS ns, ns A ZONE, "+records), ",")...)
		}
	}

	target := &url.URL{Scheme: "http", Host: fill("SERVER")}
	transport := &http.Transport{DialContext: network.Host("PROXY").Dial, DisableKeepAlives: true}
	forward := func(r *httputil.ProxyRequest) { r.SetURL(target) }
	serveHTTP(t, network.Host("NAT"), &httputil.ReverseProxy{Transport: transport, Rewrite: forward}) // it adds no header
	serveHTTP(t, network.Host("PROXY"), &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		forward(r)
		r.SetXForwarded()
	}})
	serveHTTP(t, network.Host("OTHER"), http.NotFoundHandler())
	if c.hasNode {
		serveHTTP(t, network.Host("SERVER"), http.RedirectHandler(gameURL, http.StatusPermanentRedirect))
	}

	etc := t.TempDir()
	harness.Check(t, os.WriteFile(filepath.Join(etc, "resolv.conf"), []byte(fill("nameserver RESOLVER\n")), 0o644))
	harness.Check(t, os.WriteFile(filepath.Join(etc, "hosts"), []byte(fill(c.hosts+"\n")), 0o644))
	script := fmt.Sprintf(`for file in resolv.conf hosts; do mount --bind %q/$file /etc/$file; done; exec node %s %s`, etc, checkName, serverName)
	out, err := network.Host("SERVER").Command("unshare", "--mount", "sh", "-ec", script).CombinedOutput()
	if (err == nil) != (c.problem == "") || !strings.Contains(string(out), fill(c.problem)) {
		t.Errorf("got %v, want the problem %q:\n%s", err, fill(c.problem), out)
	}
}

func serveHTTP(t *testing.T, host *faultnet.Host, handler http.Handler) {
	listener, err := host.Listen("0.0.0.0:80")
	harness.Check(t, err)
	server := &http.Server{Handler: handler}
	t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
}

// nameServer answers for example.com from a list of records.
type nameServer struct {
	t       *testing.T
	records atomic.Pointer[[]dns.RR]
}

func startNameServer(t *testing.T, host *faultnet.Host, address string) *nameServer {
	conn, err := host.ListenPacket(net.JoinHostPort(address, "53"))
	harness.Check(t, err)
	t.Cleanup(func() { conn.Close() })

	listener, err := host.Listen(net.JoinHostPort(address, "53"))
	harness.Check(t, err)
	t.Cleanup(func() { listener.Close() })

	s := &nameServer{t: t}
	s.set()
	go dns.ActivateAndServe(nil, conn, s)
	go dns.ActivateAndServe(listener, nil, s)
	return s
}

// set replaces the records. Each is a line of a zone file.
func (s *nameServer) set(lines ...string) {
	var records []dns.RR
	for _, line := range lines {
		record, err := dns.NewRR("$ORIGIN example.com.\n" + strings.TrimSpace(line))
		harness.Check(s.t, err)
		if record != nil {
			records = append(records, record)
		}
	}
	s.records.Store(&records)
}

func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	answer, question := new(dns.Msg).SetRcode(query, dns.RcodeNameError), query.Question[0]
	var addresses []dns.RR
	for _, record := range *s.records.Load() {
		header := record.Header()
		if header.Rrtype == dns.TypeA {
			addresses = append(addresses, record)
		}
		if header.Rrtype == dns.TypeNS && header.Name != "example.com." && dns.IsSubDomain(header.Name, question.Name) {
			answer.Ns = append(answer.Ns, record)
		}
		if !strings.EqualFold(header.Name, question.Name) {
			continue
		}
		answer.Rcode = dns.RcodeSuccess
		if header.Rrtype == question.Qtype {
			answer.Answer = append(answer.Answer, record)
		}
	}
	answer.Authoritative = answer.Ns == nil
	if !answer.Authoritative { // a referral
		answer.Rcode, answer.Answer, answer.Extra = dns.RcodeSuccess, nil, addresses
	}
	_ = w.WriteMsg(answer)
}
