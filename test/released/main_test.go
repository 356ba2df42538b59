//go:build e2e

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const (
	root   = "../.."
	module = "github.com/trunkline-edge/trunkline"
)

func TestMain(m *testing.M) { harness.Main(m) }

func run(t *testing.T, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	harness.Check(t, err)
	return string(text)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	harness.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	harness.Check(t, os.WriteFile(path, []byte(text), 0o644))
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	harness.Check(t, err)
	return path
}
