//go:build nightly

package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

var scriptMutants = []mutant{
	{"load waits for the lease after the store's open", "room.js", `if (await this.awaitLease() !== "loading") return;`, "", "", "start/load.*open"},
	{"leave waits for the lease", "members.js", `await room.awaitLease() !== "active"`, `room.phase !== "active"`, "", "sessions/leave_waits"},
	{"a failed creation is deleted", "discard.js", "await commits.delete()", "undefined", "", "start/create_is_canceled"},
	{"the caller with the most loses first", "key-budget.js", "this.#shares.get(entry.caller) === largest", "true", "", "keys/anonymous"},
	{"an exception undoes no keyed request", "room.js", "this.stored?.checkpointDue ||", "", "", "keys/.*shares_its_commit"},
	{"a key outlives its room", "commits.js", "stored.keyed.encodeRecent()", "", "", "keys/.*deletion"},
	{"a 503 that changes the room is remembered", "requests.js", "await stored?.isUnchangedSince(this.before)", "true", "", "keys/.*503"},
	{"the sender of a failed message is told", "session.js", "this.lost.push(seq);", "", "", "sessions/.*told_without"},
}

func TestScriptsNoticeTheRulesOfTheJavaScriptSDK(t *testing.T) {
	for _, m := range scriptMutants {
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			for _, dir := range []string{"sdk/js/backend", "test/scripts/testdata"} {
				testenv.Check(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join("../..", dir))))
			}
			path := filepath.Join(root, "sdk/js/backend", m.file)
			source, err := os.ReadFile(path)
			if err != nil || !strings.Contains(string(source), m.code) {
				t.Fatalf("%s lacks %q (%v); update the mutant", m.file, m.code, err)
			}
			testenv.Check(t, os.WriteFile(path, []byte(strings.Replace(string(source), m.code, m.replacement, 1)), 0o600))
			backend := filepath.Join(root, "test/scripts/testdata/backend.mjs")
			out, _ := exec.Command("go", "test", "../scripts", "-count=1", "-run", "TestScripts/"+m.run+"/js", "-backend", backend).CombinedOutput()
			if !strings.Contains(string(out), "    --- FAIL: TestScripts/") || strings.Contains(string(out), "i/o timeout") {
				t.Errorf("no step of a script failed:\n%.2000s", out)
			}
		})
	}
}
