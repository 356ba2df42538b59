//go:build e2e

package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// npmReport is what the command got from npm, and its verdict.
type npmReport struct {
	Environ []string
	Error   string
}

// TestScriptOfNPM stands in for the command in the scripts of runNPM, because the check reads the environments of its ancestors.
func TestScriptOfNPM(t *testing.T) {
	path := os.Getenv("NPM_REPORT")
	if path == "" {
		return
	}
	term, report := newTestCLI(""), npmReport{Environ: os.Environ()}
	term.environ = report.Environ
	parser, _ := newParser(new(commands), &term.cli)
	if err := checkNPMFlags(t.Context(), &term.cli, parser.Model.Node, flag.Args()); err != nil {
		report.Error = err.Error()
	}
	text, _ := json.Marshal(report)
	testenv.Check(t, os.WriteFile(path, text, 0o600))
}

// runNPM runs a command line in a project with the starter's script names. The project has the same scripts in the workspace "member",
// and in the separate project "inner".
func runNPM(t *testing.T, npmrc, line string) (report npmReport) {
	t.Helper()
	testenv.NeedTools(t, "npm", "sh")
	self, err := os.Executable()
	testenv.Check(t, err)
	program := fmt.Sprintf("%q -test.run TestScriptOfNPM ", self)
	scripts := map[string]string{
		"passes": program + "deploy --file=$npm_config_env.yaml",
		"outer":  "cd inner && npm run deploy",
		"ci":     "sh ci.sh",
		"sets":   "npm_config_arch=x64 npm run deploy",
	}
	for _, command := range []string{"deploy", "rollback", "restore", "upgrade", "version", "live status", "live logs", "live console", "live admin"} {
		scripts[strings.TrimPrefix(command, "live ")] = program + command
	}
	manifest, _ := json.Marshal(map[string]any{"scripts": scripts, "workspaces": []string{"member"}})
	dir := t.TempDir()
	testenv.Check(t, os.CopyFS(dir, fstest.MapFS{
		"package.json":        {Data: manifest},
		"member/package.json": {Data: manifest},
		"inner/package.json":  {Data: manifest},
		".npmrc":              {Data: []byte(npmrc)},
	}))

	path := filepath.Join(dir, "report.json")
	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "NPM_REPORT=" + path, "npm_config_update_notifier=false"}
	out, err := cmd.CombinedOutput()
	text, _ := os.ReadFile(path)
	if err != nil || json.Unmarshal(text, &report) != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return report
}
