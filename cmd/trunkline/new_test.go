package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline"
)

// setRevision stamps the program as the Makefile does, so the test must not be parallel. Without a revision, `new` runs git, which would
// keep this package out of Go's test cache.
func setRevision(t *testing.T) {
	before := revision
	revision = "0123456789abcdef0123456789abcdef01234567"
	t.Cleanup(func() { revision = before })
}

func TestNewWritesAProjectAndSaysWhatToDoNext(t *testing.T) {
	setRevision(t)
	dir, term := filepath.Join(t.TempDir(), "games", "my game"), newTestCLI("")
	if code := runCLI(t, term, "new", dir); code != 0 || !strings.Contains(term.out.String(), "cd '"+dir+"'\n  npm install\n  npm run dev\n") {
		t.Fatalf("exit status %d, output:\n%s%s", code, &term.out, &term.err)
	}
	for _, name := range []string{
		".gitignore", ".trunkline/trunkline", "vendor/client/types/react.d.ts", "vendor/backend/backend.js",
		"vendor/backend/testing/keeper.js", "vendor/rooms/server/rooms.js", "vendor/rooms/types/page/react.d.ts",
		"vendor/cli/main.js", "trunkline.json", "AGENTS.md", ".github/workflows/game.yml",
	} {
		if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
}

func TestNewWithAPackageManagerDependsOnThisVersionAndCopiesNothing(t *testing.T) {
	setRevision(t)
	for _, manager := range []string{"npm", "pnpm"} {
		dir, term := t.TempDir(), newTestCLI("")
		code := runCLI(t, term, "new", "--install-with", manager, dir)
		if code != exitOK || !strings.Contains(term.out.String(), "\n  "+manager+" install\n  "+manager+" run dev\n") {
			t.Fatalf("exit status %d, output:\n%s%s", code, &term.out, &term.err)
		}
		text := contentOf(t, filepath.Join(dir, "package.json"))
		var manifest struct{ Dependencies, DevDependencies map[string]string }
		err := json.Unmarshal([]byte(text), &manifest)
		needs := manifest.Dependencies
		got := [4]string{needs["@trunkline/client"], needs["@trunkline/backend"], needs["@trunkline/rooms"], manifest.DevDependencies["@trunkline/cli"]}
		if version := trunkline.Version(); err != nil || got != [4]string{version, version, version, version} || strings.Contains(text, "vendor") {
			t.Errorf("package.json (error: %v):\n%s", err, text)
		}
		for name, want := range map[string]bool{"vendor": false, ".trunkline": false, "trunkline.json": false, "pnpm-workspace.yaml": manager == "pnpm"} {
			if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
				t.Errorf("with %s, %s exists: %t, want %t", manager, name, err == nil, want)
			}
		}
	}
}

func TestNewRefusesAnUnknownPackageManager(t *testing.T) {
	term := newTestCLI("")
	if runCLI(t, term, "new", "--install-with", "pip", t.TempDir()) != exitUsage || !strings.Contains(term.err.String(), "npm or pnpm") {
		t.Errorf("got %q", &term.err)
	}
}

func TestNewWritesTheChosenTemplateWithTheSharedFiles(t *testing.T) {
	setRevision(t)
	for title, flags := range map[string][]string{"Four in a row": nil, "Six Ships": {"--template", "shooter"}} {
		dir, term := t.TempDir(), newTestCLI("")
		if runCLI(t, term, append([]string{"new", "--install-with", "npm", dir}, flags...)...) != exitOK {
			t.Fatal(term.err.String())
		}
		if page := contentOf(t, filepath.Join(dir, "index.html")); !strings.Contains(page, title) {
			t.Errorf("with %q, the page lacks the title %q:\n%s", flags, title, page)
		}
		for _, name := range []string{"dev.ts", ".gitignore", "server/store.ts", "server/main.ts"} {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestNewGivesEachProjectItsOwnSecrets(t *testing.T) {
	setRevision(t)
	secrets := map[string]bool{}
	for range 2 {
		dir, term := t.TempDir(), newTestCLI("")
		if runCLI(t, term, "new", "--install-with", "npm", dir) != exitOK {
			t.Fatal(term.err.String())
		}

		file := contentOf(t, filepath.Join(dir, ".env"))
		for _, match := range regexp.MustCompile(`(?m)^(?:APP_SECRET|POSTGRES_PASSWORD)=(\w{22,})$`).FindAllStringSubmatch(file, -1) {
			secrets[match[1]] = true
		}
		for _, name := range []string{".gitignore", ".dockerignore"} {
			if !strings.Contains(contentOf(t, filepath.Join(dir, name)), "\n*.env\n") {
				t.Errorf("%s does not exclude .env", name)
			}
		}
	}
	if len(secrets) != 4 {
		t.Errorf("two projects have %d different secrets, want 4", len(secrets))
	}
}

func TestNewRefusesAnUnknownTemplate(t *testing.T) {
	for _, name := range []string{"chess", "shared", ""} {
		dir, term := t.TempDir(), newTestCLI("")
		if runCLI(t, term, "new", "--template="+name, dir) != exitUsage || !strings.Contains(term.err.String(), "four-in-a-row or shooter") {
			t.Errorf("for %q, got %q", name, &term.err)
		}
		if entries, _ := os.ReadDir(dir); len(entries) > 0 {
			t.Errorf("for %q, the folder has %v", name, entries)
		}
	}
}

func TestNewLeavesExistingFilesAlone(t *testing.T) {
	setRevision(t)
	file := writeFile(t, "package.json", "mine", 0o600)
	for target, want := range map[string]string{filepath.Dir(file): "is not empty", file: "not a directory", "": "name is empty"} {
		term := newTestCLI("")
		if code := runCLI(t, term, "new", target); code == 0 || !strings.Contains(term.err.String(), want) {
			t.Errorf("new %q: exit status %d and %q, want a failure with %q", target, code, &term.err, want)
		}
	}
	entries, _ := os.ReadDir(filepath.Dir(file))
	if text, _ := os.ReadFile(file); string(text) != "mine" || len(entries) != 1 {
		t.Errorf("the folder has %v, and its file %q", entries, text)
	}
}

func TestPathsAreQuotedForTheShell(t *testing.T) {
	for _, tc := range [][3]string{{"linux", "a/my-game", "a/my-game"}, {"linux", "ann's $x", `'ann'\''s $x'`}, {"windows", `C:\a b`, `"C:\a b"`}} {
		if got := quotePath(tc[1], tc[0]); got != tc[2] {
			t.Errorf("on %s, %s became %s, want %s", tc[0], tc[1], got, tc[2])
		}
	}
}

func TestNewAcceptsAFolderWithOnlyTheFilesOfTools(t *testing.T) {
	setRevision(t)
	dir, term := filepath.Dir(writeFile(t, ".gitignore", "mine", 0o600)), newTestCLI("")
	for _, name := range []string{".git", ".DS_Store", "Thumbs.db", ".idea", "LICENSE", "._game"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if runCLI(t, term, "new", dir) != exitOK {
		t.Fatal(term.err.String())
	}
	if got := contentOf(t, filepath.Join(dir, ".gitignore")); !strings.HasPrefix(got, "mine\nnode_modules/\n") {
		t.Errorf(".gitignore has %q", got)
	}
	if runCLI(t, term, "new", dir) == exitOK || !strings.Contains(term.err.String(), `because it has ".dockerignore"`) {
		t.Errorf("a second project: %s", &term.err)
	}
}
