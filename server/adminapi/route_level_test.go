package adminapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/network/hostroute"
	"github.com/trunkline-edge/trunkline/placement"
)

func TestRouteWaitsUntilEveryNodeCanServeIt(t *testing.T) {
	for _, c := range []struct {
		host  string
		spec  hostroute.Spec
		level uint16
	}{
		{"docs.example.com", hostroute.Spec{}, 3},
		{"docs.example.com", hostroute.Spec{Exclusive: true}, 4},
		{"*.notes.example.com", hostroute.Spec{}, 5},
		{"*.notes.example.com", hostroute.Spec{FrameAncestors: []string{"https://app.example.com"}}, 6},
	} {
		route := placement.Route{Host: c.host, Rules: c.spec.StoredRules()}

		if err := checkRouteLevel(route, c.level-1); err == nil || !strings.Contains(err.Error(), fmt.Sprint("feature level ", c.level)) {
			t.Errorf("%+v, one level below: got %v", c, err)
		}
		if err := checkRouteLevel(route, c.level); err != nil {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
