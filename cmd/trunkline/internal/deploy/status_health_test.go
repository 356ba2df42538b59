package deploy

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// deployedFacts overrides the scripts with those of a host of fakeSSH on which only 'trunkline problems' can go wrong.
const deployedFacts = `is_locked() { :; }; describe_copy() { :; }; etcd_quorum() { :; }
timeout() { "$scratch/$2" "${@:3}"; }
survey_host() {
  fact key echo key; fact variables echo A=1; fact page echo releases/` + liveRelease + `/page
  fact releases echo ` + liveRelease + ` digest published active
  fact status echo '{"nodeId": "'$HOST'", "ready": true}'
}`

// readFakeStatus returns the status of hosts whose scripts are overridden by facts, and on which 'trunkline problems' runs a script.
func readFakeStatus(t *testing.T, facts, problems string, hosts ...string) Status {
	target, _ := fakeTarget(t, `if [ "$1" = backends ]; then
		echo '{"backends": [{"backendName": "`+liveRelease+`-'$HOST'", "nodeId": "'$HOST'", "connected": true}]}'; exit
	fi
	`+problems)
	text := "domain: game.example.com\nemail: you@example.com\nhosts:\n"
	for i, name := range hosts {
		text += fmt.Sprintf("  - { ssh: %s, region: fra, address: 192.0.2.%d }\n", name, i+1)
	}
	testenv.Check(t, os.WriteFile(target.File, []byte(text), 0o600))
	t.Setenv("MORE_OVERRIDES", facts)
	s, err := ReadStatus(t.Context(), target.File)
	testenv.Check(t, err)
	return s
}

func TestStatusAsksWhyAStandbyIsNotReplicating(t *testing.T) {
	facts := strings.Replace(deployedFacts, "fact variables echo A=1",
		"fact patroni echo enabled; fact variables echo DATABASE_URL=postgres://192.0.2.1:7432,192.0.2.2:7432/game", 1) + `
	query_store() { echo ok; }
	describe_copy() { if [ $HOST = a ]; then echo primary; else echo not-replicating; fi; }
	describe_standby() { fact control echo "Bytes per WAL segment: 16777216"; }`
	s := readFakeStatus(t, facts, `echo '{"apps": [{"playable": true}]}'`, "a", "b")
	if len(s.Problems) == 0 || s.Problems[0].Host != "b" || s.Problems[0].Message != "Its copy of the database cannot reach the primary." {
		t.Errorf("got %+v", s.Problems)
	}
}
