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

func TestScriptsNoticeTheRulesOfTheJavaScriptSDK(t *testing.T) {
	for _, m := range scriptMutants {
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			for _, dir := range []string{"sdk/js/backend", "test/scripts/testdata", "test/jsbubble"} {
				testenv.Check(t, os.CopyFS(filepath.Join(root, dir), os.DirFS(filepath.Join("../..", dir))))
			}

			backend := filepath.Join(root, "test/scripts/testdata/backend.mjs")
			run := func() ([]byte, error) {
				return exec.Command("go", "test", "../scripts", "-count=1", "-run", "TestScripts/"+m.run, "-backend", backend).CombinedOutput()
			}
			if out, err := run(); err != nil {
				t.Fatalf("a script fails without the mutation:\n%.2000s", out)
			}

			path := filepath.Join(root, "sdk/js/backend", m.file)
			testenv.Check(t, os.WriteFile(path, []byte(m.mutate(t, path)), 0o600))
			out, _ := run()
			if !strings.Contains(string(out), "    --- FAIL: TestScripts/") || strings.Contains(string(out), "has not connected") {
				t.Errorf("no step of a script failed:\n%.2000s", out)
			}
		})
	}
}
