//go:build e2e

package browser

import (
	"bytes"
	"compress/gzip"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/andybalholm/brotli"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// unityBuild has the files of a small imitation of a Unity build. Its WebAssembly exports the function run, which returns 42.
var unityBuild = map[string]string{
	"framework.js": `function unityFramework() { return "framework"; }`,
	"worker.js":    `postMessage("worker");`,
	"data":         "UnityWebData1.0",
	"symbols.json": `{"0": "main"}`,
	"wasm":         "\x00asm\x01\x00\x00\x00\x01\x05\x01\x60\x00\x01\x7f\x03\x02\x01\x00\x07\x07\x01\x03run\x00\x00\x0a\x06\x01\x04\x00\x41\x2a\x0b",
}

// writeEngineSite returns a folder with the pages of testdata/engines, and the files that they load.
func writeEngineSite(t *testing.T) string {
	dir := t.TempDir()
	write := func(name string, content []byte) {
		harness.Check(t, os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	harness.Check(t, os.CopyFS(dir, os.DirFS("testdata/engines")))
	harness.Check(t, os.Rename(filepath.Join(dir, "threads.html"), filepath.Join(dir, "index.html")))
	write("thread.js", []byte(`onmessage = ({ data }) => postMessage(Atomics.store(new Int32Array(data.buffer), 0, 7));`))
	write("_headers", []byte("/*\r\n  Cross-Origin-Opener-Policy: same-origin\r\n  Cross-Origin-Embedder-Policy: require-corp\r\n"))

	harness.Check(t, os.Mkdir(filepath.Join(dir, "Build"), 0o755))
	for name, content := range unityBuild {
		var compressed bytes.Buffer
		for suffix, w := range map[string]io.WriteCloser{".br": brotli.NewWriter(&compressed), ".gz": gzip.NewWriter(&compressed)} {
			compressed.Reset()
			_, err := io.WriteString(w, content)
			harness.Check(t, err)
			harness.Check(t, w.Close())
			write("Build/game."+name+suffix, compressed.Bytes())
		}
	}
	return dir
}

func TestBuildsOfGameEnginesStartFromANode(t *testing.T) {
	site := writeEngineSite(t)
	node := harness.NewLocalDev(t, "--allow-remote", "--static", site).Start()
	browser := harness.StartBrowserOn(t, nil, "--host-resolver-rules=MAP laptop.test 127.0.0.1")
	_, port, _ := net.SplitHostPort(node.Client)
	expectTitle := func(host, path, want string) {
		t.Helper()
		if got := browser.OpenWindow(t, "http://"+net.JoinHostPort(host, port)+path).WaitUntil("document.title"); got != want {
			t.Errorf("%s%s shows %q, want %q", host, path, got, want)
		}
	}

	const started = "framework 42 UnityWebData1.0 main worker"
	expectTitle("127.0.0.1", "/unity.html?br", started)
	expectTitle("127.0.0.1", "/unity.html?gz", started)
	expectTitle("127.0.0.1", "/room/ABCD", "true 7")

	// Over plain HTTP, Chromium accepts neither Brotli nor isolation from any host but its own.
	harness.Check(t, os.Remove(filepath.Join(site, "_headers")))
	expectTitle("laptop.test", "/unity.html?br", started)
}
