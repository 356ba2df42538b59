//go:build e2e

package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestStatusShowsTheNodesJudgmentOrWhyItHasNone(t *testing.T) {
	const healthy = `echo '{"apps": [{"playable": true, "problems": []}]}'`
	const broken = `cat <<-'END'
		{"apps": [{"playable": false, "problems": [{"code": "wrong-store", "stopsPlay": true, "rooms": [{"room": "1f"}],
		"message": "Adopt it with 'trunkline apps adopt-store 5'.", "nextInProject": "npm run logs"}]}]}
		END`
	const reported = "wrong-store: Adopt it with 'npm run admin -- apps adopt-store 5'. Next: npm run logs [{1f }]"
	const unknown = "health-unknown: Cannot tell whether players can play"
	for _, c := range []struct{ name, script, want string }{
		{"healthy", healthy, ""},
		{"broken", broken, reported},
		{"one node fails", `[ $HOST = b ] || exit 1; ` + healthy, ""},
		{"one node knows more", `if [ $HOST = a ]; then ` + healthy + "; exit; fi; " + broken, reported},
		{"old hosts", "echo 'unknown command' >&2; exit 2", unknown + ", because Trunkline is too old on a, b. Run 'npm run deploy -- --upgrade'."},
		{"error", "echo 'trunkline: no lease' >&2; exit 1", unknown + ": no lease Read its log"},
		{"timeout", "exit 124", unknown + ": the node does not respond"},
		{"no app", `echo '{"apps": []}'`, unknown + ": the node does not know the game"},
		{"no output", "true", unknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got string
			s := readFakeStatus(t, deployedFacts, c.script, "a", "b")
			for _, p := range s.Problems {
				got += fmt.Sprintf("%s: %s %s %v\n", p.Code, p.Message, p.Fix, p.Rooms)
			}
			if !strings.HasPrefix(got, c.want) || len(s.Problems) != min(len(c.want), 1) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if want := "https://game.example.com/rooms/v1/" + appID + "/health"; s.HealthURL != want {
				t.Errorf("the health URL is %q", s.HealthURL)
			}
		})
	}
}
