package main

import (
	"bytes"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 30.1: A node stores no game data. Messages appear in none of its files or logs.
// [Stored data](docs/reference/stored-data.md#files-on-a-node) lists every file.
//
// Forwarded messages must never reach the disk, and docs/reference/stored-data.md must list every file in the data directory.
func TestNoGameDataIsStored(t *testing.T) {
	t.Parallel()
	const payload, nickname = "canary-move-pawn-e4", "canary-nickname"
	dir := t.TempDir()
	data, saved := filepath.Join(dir, "data"), filepath.Join(dir, "table.snap")
	a := startNode(t, "serve", "--tls", "off", "--apps", "open", "--node-id", "n1", "--data-dir", data)
	startEcho(t, a)
	long := strings.Repeat(payload+" ", 10_000)
	a.expectEcho(t, payload+"\n"+long+"\n", "abc")
	post(t, "http://"+a.ports.Client[0]+"/"+wire.AppIDOf(server.DevSecret).String()+"/create", strings.TrimSpace(a.mustRun(t, "", "token")), `{"map":"`+payload+`"}`)
	post(t, "http://"+a.ports.Client[0]+"/"+wire.AppIDOf(server.DevSecret).String()+"/login/nickname", "", `{"nickname":"`+nickname+`"}`)
	term := newTestCLI("", "TRUNKLINE_ADMIN", a.adminURL())
	if status := runCLI(t, term, "snapshot", "save", saved); status != exitOK {
		t.Fatal(term.err.String())
	}
	if status := a.stop(t); status != exitOK {
		t.Fatalf("status %d: %s", status, a.err.String())
	}
	files := make(map[string]bool)
	names := 0
	scan := func() {
		for file, text := range readTree(t, data) {
			files[file] = true
			if bytes.Contains(text, []byte(payload)) {
				t.Errorf("%s contains a message", file)
			}
			names += bytes.Count(text, []byte(nickname))
		}
	}
	scan()
	if names == 0 {
		t.Error("the scan missed the stored nickname")
	}
	if text, err := os.ReadFile(saved); err != nil || bytes.Contains(text, []byte(payload)) {
		t.Errorf("the saved snapshot contains a message (%v)", err)
	}
	if strings.Contains(a.err.String(), payload) {
		t.Error("the log contains a message")
	}
	if status := runCLI(t, term, "snapshot", "restore", saved, "--data-dir", data, "--yes"); status != exitOK {
		t.Fatal(term.err.String())
	}
	scan() // scan again, because restoring the snapshot added files
	checkDocumentedFiles(t, files)
}

// checkDocumentedFiles checks that docs/reference/stored-data.md lists exactly the given files.
func checkDocumentedFiles(t *testing.T, files map[string]bool) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(repository, "docs/reference/stored-data.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Files on a node")
	section, _, _ = strings.Cut(section, "\n#")
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)`").FindAllStringSubmatch(section, -1) {
		found := false
		for file := range files {
			if matches, _ := path.Match(row[1], file); matches {
				found = true
				delete(files, file)
			}
		}
		if !found {
			t.Errorf("docs/reference/stored-data.md lists %s, which does not exist", row[1])
		}
	}
	for file := range files {
		t.Errorf("docs/reference/stored-data.md lacks %s", file)
	}
}

// readTree returns the contents of all files under a directory, keyed by relative path.
func readTree(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	out := make(map[string][]byte)
	err := fs.WalkDir(os.DirFS(dir), ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		out[file], err = os.ReadFile(filepath.Join(dir, file))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func post(t *testing.T, url, token, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", token)
	resp, err := httpClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		t.Fatalf("POST %s: %s", url, resp.Status)
	}
}
