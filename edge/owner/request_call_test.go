package owner

import (
	"net/url"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/protocol/crashes"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestRequestsShareAnEndpointIfOnlyTheirArgumentsDiffer(t *testing.T) {
	ask := func(use string) string { return "ann GET /?ask=" + url.QueryEscape(use) }
	endpoints := [][]string{ // a user, an HTTP method, a target and an optional key
		{"ann POST /call?method=report&args=1", "ann POST /call?method=report&args=2"},
		{"ann POST /call?method=credit&args=1"},
		{"ann POST /call"},
		{"ann POST /inspect?method=report&args=1"},
		{"ann POST /inspect"},
		{ask(`["report"]`), ask(`["report",1]`), ask(`["report",{"a":[]}]`)},
		{ask(`["balance",1]`)},
		{"ann GET /", "ann GET /?ask=[", "ann GET /?%zz"},
		{"ann POST /buy", "ann POST /buy key-1", "ann POST /buy key-2", "ann POST /buy?n=1"},
		{"ann PUT /buy"},
		{"bob POST /buy"},
	}

	seen := map[crashes.Call]int{}
	for endpoint, requests := range endpoints {
		for _, request := range requests {
			f := strings.Fields(request)
			head := wire.RequestHead{Method: []byte(f[1]), Target: []byte(f[2])}
			if len(f) > 3 {
				head.Headers = wire.AppendHeader(nil, "Idempotency-Key", f[3])
			}
			call := requestCall(f[0], &head)
			for other, otherEndpoint := range seen {
				if call == other || (call.Source == other.Source) != (endpoint == otherEndpoint) {
					t.Errorf("%s is %+v, and one of %q is %+v", request, call, endpoints[otherEndpoint], other)
				}
			}
			seen[call] = endpoint
		}
	}
}

func TestPlayerNamedServerIsNotBlamedWithTheServers(t *testing.T) {
	head := wire.RequestHead{Method: []byte("POST"), Target: []byte("/call")}
	ofPlayer := requestCall("server", &head)
	head.Flags = wire.RequestServer
	if requestCall("server", &head).Source == ofPlayer.Source {
		t.Error("the two share an endpoint")
	}
}
