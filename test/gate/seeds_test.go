package gate

import (
	"path"
	"strings"
	"testing"
)

// Without testenv.SeedRapid, a property test draws a new seed on each run.
func TestPropertyTestsHaveAFixedSeed(t *testing.T) {
	seeded, users := map[string]bool{}, map[string]bool{}
	walkFiles(t, func(file string) {
		if dir := path.Dir(file); strings.HasSuffix(file, "_test.go") && dir != "test/gate" {
			source := readFile(t, file)
			seeded[dir] = seeded[dir] || strings.Contains(source, "testenv.SeedRapid()")
			users[dir] = users[dir] || strings.Contains(source, `"pgregory.net/rapid"`)
		}
	})
	for dir, usesRapid := range users {
		if usesRapid && !seeded[dir] {
			t.Errorf("%s has property tests, so its TestMain must call testenv.SeedRapid", dir)
		}
	}
}
