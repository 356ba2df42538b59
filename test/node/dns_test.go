//go:build e2e

package node

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const zone = "play.example.com"

var dnsClient = &dns.Client{Net: "tcp", Timeout: harness.Timeout}

func queryDNS(t *testing.T, c *harness.Node, name string, kind uint16) (values []string) {
	t.Helper()
	response, _, err := dnsClient.Exchange(new(dns.Msg).SetQuestion(name+".", kind), c.IP+":5353")
	harness.Check(t, err)
	for _, record := range response.Answer {
		values = append(values, dns.Field(record, 1))
	}
	return values
}

// offeredRegions returns the regions that a node lists for clients, each as "REGION HOST".
func offeredRegions(t *testing.T, c *harness.Node) (regions []string) {
	t.Helper()
	var list []struct{ Region, Host string }
	_, body := c.Get("/discovery/v2/ping", "")
	harness.Check(t, json.Unmarshal([]byte(body), &list))
	for _, r := range list {
		regions = append(regions, r.Region+" "+r.Host)
	}
	return regions
}

func startRegions(t *testing.T, regions []string, flags ...string) (nodes harness.Cluster) {
	for _, region := range regions {
		nodes.Add(harness.NewServe(t, "--region", region))
	}
	nodes.AddFlags(flags...)
	return nodes.Start()
}

// Nodes do not record round-trip times for clients with private addresses. Each region therefore has exactly one
// measurement: the round-trip time to the other node.
func TestNodesShareRoundTripTimes(t *testing.T) {
	t.Parallel()
	nodes := startRegions(t, []string{"eu", "us"})
	nodes.WaitAll("the measurements of both regions", func(c *harness.Node) bool {
		return c.Metric(`trunkline_measured_networks{region="eu"}`) == 1 && c.Metric(`trunkline_measured_networks{region="us"}`) == 1
	})
	nodes.WaitAll("a node of each region", func(c *harness.Node) bool {
		return slices.Equal(offeredRegions(t, c), []string{"eu " + nodes[0].IP, "us " + nodes[1].IP})
	})
}

// Rule 22.6: DNS answers omit a draining node immediately, and a dead node within ten seconds.
//
// A draining node must disappear from all DNS answers within four seconds, and a dead node within ten seconds.
func TestDNSLeadsClientsToNodesThatAreReady(t *testing.T) {
	t.Parallel()
	for _, profile := range []string{"one-region", "multi-region"} {
		t.Run(profile, func(t *testing.T) {
			t.Parallel()
			checkDNSFollowsReadiness(t, profile)
		})
	}
}

func checkDNSFollowsReadiness(t *testing.T, profile string) {
	regions := []string{"eu", "us", "ap"}
	nodes := startRegions(t, regions, "--profile", profile, "--drain", "1m", "--dns-zone", zone, "--dns-addr", ":5353", "--dns-region", "10.0.0.0/8=ap")
	for _, c := range nodes {
		for i, region := range regions {
			harness.WaitFor(t, "every node to know all regions", func() bool { return slices.Equal(queryDNS(t, c, region+"."+zone, dns.TypeA), []string{nodes[i].IP}) })
		}
		if got := queryDNS(t, c, zone, dns.TypeA); !slices.Equal(got, []string{c.IP}) {
			t.Errorf("%s directs unknown clients to %v, want itself", c.IP, got)
		}
	}
	route, err := nodes[0].AdminAPI().ForNode("n2").ExplainDNS(t.Context(), netip.MustParseAddr("10.1.2.3"))
	if err != nil || !slices.Equal(route.Nodes, []string{"n3"}) || route.Network.String() != "10.0.0.0/8" || !strings.Contains(route.Why[0], "--dns-region") {
		t.Errorf("route of 10.1.2.3 = %+v, %v", route, err)
	}
	offers := []string{"ap ap." + zone, "eu eu." + zone, "us us." + zone}
	harness.WaitFor(t, "the names of all regions to be offered", func() bool { return slices.Equal(offeredRegions(t, nodes[2]), offers) })

	checkWithdrawn := func(i int, limit time.Duration) {
		t.Helper()
		name := regions[i] + "." + zone
		harness.WaitWithin(t, limit, nodes[i].Name+" to leave the answers", func() bool {
			return nodes.All(func(c *harness.Node) bool {
				got := queryDNS(t, c, name, dns.TypeA)
				return len(got) == 1 && got[0] != nodes[i].IP && !slices.Contains(offeredRegions(t, c), regions[i]+" "+name)
			})
		})
	}
	a := startApp(t, nodes[1], "dns", native, 1)
	joinPlayers(t, nodes[1], a, 1, createRooms(t, nodes[1], a, 1)) // a node without clients would exit without draining
	nodes[1].Terminate()
	checkWithdrawn(1, 4*time.Second)
	nodes[1].Kill()
	nodes[1].Start()
	for _, c := range nodes {
		harness.WaitFor(t, "the node to be back in the answers", func() bool { return slices.Contains(queryDNS(t, c, "us."+zone, dns.TypeA), nodes[1].IP) })
	}

	nodes[2].Kill()
	checkWithdrawn(2, 10*time.Second)
}
