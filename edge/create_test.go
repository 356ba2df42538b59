package edge

import (
	"errors"
	"testing"

	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCreateGivesUpWithTheMostTellingError(t *testing.T) {
	type try struct {
		backend wire.BackendID
		err     error
	}
	for name, c := range map[string]struct {
		rounds [][]try
		want   error
	}{
		"no tunnels":            {[][]try{{{1, errNoTunnel}, {2, errNoTunnel}, {1, errNoTunnel}}}, errNoTunnel},
		"no other backend":      {[][]try{{{1, errRefused}, {1, errNoTunnel}}}, errNoTunnel},
		"a refusal":             {[][]try{{{1, errNoTunnel}, {2, errRefused}, {1, errNoTunnel}}}, api.ErrNoBackend},
		"too big":               {[][]try{{{1, errRefused}, {2, api.ErrTooBig}, {1, errRefused}}}, api.ErrTooBig},
		"unanswered, in rounds": {[][]try{{{1, errSilent}, {1, errEnded}}, {{2, errEnded}}}, api.ErrNoBackend},
	} {
		var failures createFailures
		var got error
		for _, round := range c.rounds {
			failures.beginRound()
			for i, try := range round {
				got = failures.add(try.backend, try.err)
				if isLast := i == len(round)-1; isLast != (got != nil) {
					t.Errorf("%s: try %d of %d returns %v", name, i+1, len(round), got)
				}
			}
		}
		if !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
