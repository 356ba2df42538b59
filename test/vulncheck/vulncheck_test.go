//go:build e2e

package vulncheck

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

var release = flag.Bool("release", false, "whether vulnerabilities of the standard library fail too")

const standardLibrary = "stdlib"

// finding is a vulnerability in a package that the code imports.
type finding struct{ id, module, version, fixed string }

func (f finding) fails(isRelease bool) bool { return isRelease || f.module != standardLibrary }

func (f finding) String() string {
	advice := "no version has a fix, so stop importing the package"
	if f.fixed != "" {
		advice = "upgrade to " + f.fixed
	}
	return fmt.Sprintf("%s %s has the vulnerability https://pkg.go.dev/vuln/%s; %s", f.module, f.version, f.id, advice)
}

// Rule untrusted.13: No imported package of a module has a known vulnerability, and in a release none of the standard library.
func TestNoImportedPackageHasAKnownVulnerability(t *testing.T) {
	database := downloadDatabase(t)
	var findings []finding
	for _, system := range []string{"linux", "darwin", "windows"} {
		for _, f := range scan(t, database, "./...", "GOOS="+system) {
			if !slices.Contains(findings, f) {
				findings = append(findings, f)
			}
		}
	}
	for _, f := range findings {
		if f.fails(*release) {
			t.Error(f)
		} else {
			t.Log(f)
		}
	}
}

// govulncheck reports nothing if it finds no entries, so this test notices a database that it no longer understands.
func TestDatabaseKnowsAVulnerabilityOfAnOldGo(t *testing.T) {
	want := finding{"GO-2026-6603", standardLibrary, "v1.26.8", "v1.26.9"}
	if got := scan(t, downloadDatabase(t), "./edge/client", "GOVERSION=go1.26.8"); !slices.Contains(got, want) {
		t.Errorf("got %v, want also %v", got, want)
	}
}

// Proves rule untrusted.13.
func TestModulesAlwaysFailAndTheStandardLibraryOnlyARelease(t *testing.T) {
	const entry = `{"id": %q, "affected": [{
		"package": {"name": %q, "ecosystem": "Go"}, "ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}],
		"ecosystem_specific": {"imports": [{"path": %q}]}}]}`
	cases := []struct {
		id, module, pkg       string
		failsCI, failsRelease bool
	}{
		{"GO-0000-0001", "github.com/hashicorp/raft", "github.com/hashicorp/raft", true, true},
		{"GO-0000-0002", standardLibrary, "net/http", false, true},
		{"GO-0000-0003", "github.com/hashicorp/raft", "github.com/hashicorp/raft/bench", false, false}, // not imported
		{"GO-0000-0004", standardLibrary, "net/smtp", false, false},                                    // not imported
	}
	database := t.TempDir()
	for _, c := range cases {
		testenv.Check(t, os.WriteFile(filepath.Join(database, c.id+".json"), fmt.Appendf(nil, entry, c.id, c.module, c.pkg), 0o600))
	}
	findings := scan(t, database, "./cmd/trunkline")
	for _, c := range cases {
		for isRelease, want := range map[bool]bool{false: c.failsCI, true: c.failsRelease} {
			got := slices.ContainsFunc(findings, func(f finding) bool { return f.id == c.id && f.fails(isRelease) })
			if got != want {
				t.Errorf("a vulnerability in %s, release %t: fails = %t, want %t", c.pkg, isRelease, got, want)
			}
		}
	}
}

// downloadDatabase returns a folder with a file for each vulnerability.
func downloadDatabase(t *testing.T) string {
	cmd := exec.Command("go", "mod", "download", "-json", "golang.org/x/vulndb@"+setting(t, "TRUNKLINE_VULNDB"))
	cmd.Dir = t.TempDir() // outside of this module, whose go.sum must not change
	var module struct{ Dir, Version string }
	testenv.Check(t, json.Unmarshal(output(t, cmd), &module))
	t.Logf("the database has the version %s", module.Version)
	return filepath.Join(module.Dir, "data", "osv")
}

// scan runs govulncheck on the packages that match a pattern, with more environment variables.
func scan(t *testing.T, database, pattern string, env ...string) (findings []finding) {
	cmd := exec.Command(setting(t, "TRUNKLINE_GOVULNCHECK"), "-db", "file://"+database, "-scan", "package", "-format", "json", pattern)
	cmd.Dir, cmd.Env = "../..", append(os.Environ(), env...)
	for messages := json.NewDecoder(bytes.NewReader(output(t, cmd))); messages.More(); {
		var message struct {
			Finding struct {
				OSV   string
				Fixed string `json:"fixed_version"`
				Trace []struct{ Module, Version, Package string }
			}
		}
		testenv.Check(t, messages.Decode(&message))
		for _, place := range message.Finding.Trace {
			if place.Package != "" { // otherwise only the module is required
				findings = append(findings, finding{message.Finding.OSV, place.Module, place.Version, message.Finding.Fixed})
			}
		}
	}
	return findings
}

func setting(t *testing.T, variable string) string {
	value := os.Getenv(variable)
	if value == "" {
		testenv.SkipOrFail(t, "%s is not set; run make vulncheck", variable)
	}
	return value
}

func output(t *testing.T, cmd *exec.Cmd) []byte {
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%.2000s", cmd, err, out)
	}
	return out
}
