package scripts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/test/jsbubble"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

type step struct{ text, position string }

type script struct {
	name  string
	steps []step
}

var comment = regexp.MustCompile(`(^|\s)#.*`)

// readScripts parses a file, and replaces each step "use NAME" with the steps of that script in common.
func readScripts(t *testing.T, path string, common map[string][]step) (scripts []script) {
	data, err := os.ReadFile(path)
	testenv.Check(t, err)
	for i, line := range strings.Split(string(data), "\n") {
		s := step{strings.TrimSpace(comment.ReplaceAllString(line, "")), fmt.Sprintf("%s:%d", path, i+1)}
		verb, name, _ := strings.Cut(s.text, " ")
		switch last := len(scripts) - 1; {
		case verb == "":
		case verb == "==":
			scripts = append(scripts, script{name: name})
		case last < 0:
			t.Fatalf("%s: a step precedes the first scenario; add a line \"== NAME\"", s.position)
		case verb == "use" && common[name] != nil:
			scripts[last].steps = append(scripts[last].steps, common[name]...)
		default:
			scripts[last].steps = append(scripts[last].steps, s)
		}
	}
	return scripts
}

// Rule 2.5: No handler starts after a wait that has outlasted the lease or the room, in either SDK.
//
// Rule 11.6: `reconnect` learns of a gap.
//
// Rule 15.8: An exception after which a room goes on is logged. For a rejection that a JavaScript handler has started, see
// [backend/rejection.test.js](sdk/js/test/backend/rejection.test.js).
//
// Rule 25.3: A commit confirms only what it has captured. Failed handlers, deletions, releases and moves wait for the one in
// flight.
//
// Rule 25.14: A change that makes `save` fail is skipped, a passing failure costs no message, and a rollback no search.
//
// Rule 33.2: A duplicate `Idempotency-Key` runs no handler, also on the next backend. An SDK that cannot read a record leaves the room
// unharmed.
//
// Rule 37.3: A deletion closes the players who have waited through a failover, but no newcomer of a successor. See also
// sdk/js/test/backend/delete.test.js.
//
// Rule 46.2: In both SDKs, only a committed post is sent, and its target answers only after the commit of its number. A duplicate
// reaches no handler, also after a deletion of either room.
//
// Rule 46.4: The sender learns once of a post that is refused, fails or is given up, also if the target's first answer is lost.
//
// Proves rules 7.2, 11.5, 25.8, 32.1, 33.4, 35.1, 36.1, 37.1 and 43.3.
func TestScripts(t *testing.T) { runScripts(t, "testdata") }

// runScripts runs the scenarios of a directory against both SDKs.
func runScripts(t *testing.T, dir string) {
	commonPath, common := filepath.Join("testdata", "common.txt"), map[string][]step{}
	for _, s := range readScripts(t, commonPath, nil) {
		common[s.name] = s.steps
	}
	paths, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	testenv.Check(t, err)
	process := jsbubble.Start(t, *backendProgram)
	for _, path := range paths {
		if path == commonPath {
			continue
		}
		for _, s := range readScripts(t, path, common) {
			for _, sdk := range []string{"go", "js"} {
				t.Run(strings.TrimSuffix(filepath.Base(path), ".txt")+"/"+s.name+"/"+sdk, func(t *testing.T) {
					launchers := [2]launcher{startGoBackend, jsLauncher(process)}
					if sdk == "js" {
						slices.Reverse(launchers[:])
					}
					synctest.Test(t, func(t *testing.T) { runScenario(t, launchers, s.steps) })
				})
			}
		}
	}
}
