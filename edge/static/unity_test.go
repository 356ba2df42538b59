//go:build unix

package static

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/andybalholm/brotli"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	acceptsAll = "Accept-Encoding: gzip, deflate, br, zstd"
	browser    = "User-Agent: Mozilla/5.0"
	binary     = "application/octet-stream"
)

func compress(t *testing.T, e encoding, content string) string {
	var compressed bytes.Buffer
	var w io.WriteCloser = gzip.NewWriter(&compressed)
	if e.name == "br" {
		w = brotli.NewWriter(&compressed)
	}

	_, err := io.WriteString(w, content)
	testenv.Check(t, err)
	testenv.Check(t, w.Close())
	return compressed.String()
}

func TestUnitysFilesHaveTheirEncodingAndInnerType(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef"
	for inner, mediaType := range map[string]string{
		"Build/a.framework.js": javaScript, "Build/a.worker.js": javaScript, "Build/a.asm.js": javaScript, "Build/" + hash + ".js": javaScript,
		"Build/a.wasm": "application/wasm", "v2/Build/" + hash + ".wasm": "application/wasm", "moved/a.wasm": "application/wasm",
		"Build/a.symbols.json": "application/json", "Build/a.data": binary, "Build/a.mem": binary, "a.framework.js": javaScript,
	} {
		for _, e := range encodings {
			name, want := inner+e.suffix, mediaType
			if strings.HasSuffix(name, ".data.gz") {
				want = "application/gzip"
			}

			f := newFixture(t, name, name+".gz", "moved/a.loader.js")
			for _, accepted := range []string{acceptsAll, "Accept-Encoding: identity", "Accept: */*"} {
				f.expectHeaders(f.expect("/"+name, 200, name, accepted), "Content-Encoding: "+e.name, "Content-Type: "+want)
			}
		}
	}
}

func TestOtherCompressedFilesStayAsTheyAre(t *testing.T) {
	names := []string{
		"index.wasm.gz", "index.pck.gz", "level.data.br", "app.js.gz", "Build/source.tar.gz", "Build/level.json.gz", "Build/a.js.br",
		"Build/a.data.unityweb", "StreamingAssets/map.data.gz",
	}
	f := newFixture(t, append(names, "Build/a.loader.js")...)
	for _, name := range names {
		f.expectHeaders(f.expect("/"+name, 200, name, acceptsAll, browser), "Content-Encoding: ", "Content-Type: "+contentType(name))
	}
}

func TestUnitysFallbackIsEncodedOnlyForClientsThatAcceptIt(t *testing.T) {
	for name, marker := range map[string]string{"br": "brotli", "gzip": "gzip"} {
		content := "head UnityWeb Compressed Content (" + marker + ") rest"
		f := newFixture(t)
		f.write("a.wasm.unityweb", content)

		f.expectHeaders(f.expect("/a.wasm.unityweb", 200, content, acceptsAll), "Content-Encoding: "+name, "Content-Type: application/wasm")
		f.expectHeaders(f.expect("/a.wasm.unityweb", 200, content, browser), "Content-Encoding: ", "Content-Type: "+binary)
	}
}

func TestRangeOfUnitysFileCountsCompressedBytes(t *testing.T) {
	const name = "Build/a.data.br"
	f := newFixture(t, name)

	f.expectHeaders(f.expect("/"+name, 206, "Build", acceptsAll, "Range: bytes=0-4"), "Content-Encoding: br", "Content-Range: bytes 0-4/15")
	f.expectHeaders(f.expect("/"+name, 200, name, acceptsAll, "Range: bytes=0-1,4-5"), "Content-Encoding: br")
	f.expectHeaders(f.expect("/"+name, 416, "", acceptsAll, "Range: bytes=99-"), "Content-Encoding: ")
	f.expectHeaders(f.send(httptest.NewRequest(http.MethodHead, "/"+name, nil), acceptsAll).Header(), "Content-Encoding: br", "Content-Length: 15")
}

func TestRuleSetsOrRemovesAnEncoding(t *testing.T) {
	f := newFixture(t, "Build/a.wasm.br", "Build/a.wasm.gz", "a.json.gz", "a.json.gz.br")
	f.write("_headers", "/*.br\n Content-Encoding: br\n/*.gz\n Content-Encoding: gzip\n/Build/*.gz\n ! Content-Encoding\n")

	f.expectHeaders(f.expect("/Build/a.wasm.br", 200, "Build/a.wasm.br", acceptsAll), "Content-Encoding: br", "Content-Type: application/wasm")
	f.expectHeaders(f.expect("/Build/a.wasm.gz", 200, "Build/a.wasm.gz", acceptsAll), "Content-Encoding: ", "Content-Type: application/gzip")
	f.expectHeaders(f.expect("/a.json.gz", 200, "a.json.gz", acceptsAll), "Content-Encoding: gzip", "Content-Type: application/json",
		"Content-Length: 9")
	f.expectHeaders(f.expect("/gone.gz", 404, "", acceptsAll), "Content-Encoding: ")
}

func TestBrowserWithoutTheEncodingGetsTheContent(t *testing.T) {
	for _, e := range encodings {
		target, compressed := "/Build/a.wasm"+e.suffix, compress(t, e, "the game")
		f := newFixture(t)
		f.write(target, compressed)

		decoded := f.expect(target, 200, "the game", browser, "Accept-Encoding: deflate")
		f.expectHeaders(decoded, "Content-Encoding: ", "Content-Type: application/wasm", "Vary: Accept-Encoding|User-Agent")
		f.expect(target, 304, "", browser, "If-None-Match: "+decoded.Get("ETag"))
		f.expect(target, 200, compressed, browser, acceptsAll, "If-None-Match: "+decoded.Get("ETag"))
		if w := f.send(httptest.NewRequest(http.MethodHead, target, nil), browser); w.Code != 200 || w.Body.Len() != 0 {
			t.Errorf("HEAD got %d %q", w.Code, w.Body)
		}
	}
}

// isAborted sends a browser's request that accepts no encoding.
func (f *fixture) isAborted(ctx context.Context, target string) (aborted bool) {
	defer func() { aborted = recover() == any(http.ErrAbortHandler) }()
	f.send(httptest.NewRequestWithContext(ctx, http.MethodGet, target, nil), browser)
	return false
}

func TestDamagedFileIsNotSentAsComplete(t *testing.T) {
	for _, e := range encodings {
		target, compressed := "/Build/a.wasm"+e.suffix, compress(t, e, "the whole game")
		for _, damaged := range []string{compressed[:len(compressed)-3], "not compressed"} {
			f := newFixture(t)
			f.write(target, damaged)
			if !f.isAborted(t.Context(), target) || !strings.Contains(f.log.String(), "cannot decompress") {
				t.Errorf("%s with %q was sent, or the log lacks it: %s", target, damaged, f.log.String())
			}
		}
	}
}

func TestDecompressionWaitsForAFreeDecoder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const target = "/Build/a.wasm.br"
		f := newFixture(t)
		f.write(target, compress(t, encodings[0], "the game"))
		for range maxDecoders {
			f.site.decoders.running <- struct{}{}
		}

		ctx, leave := context.WithCancel(t.Context())
		aborted := make(chan bool)
		go func() { aborted <- f.isAborted(ctx, target) }()
		synctest.Wait()
		leave()
		if !<-aborted {
			t.Error("the request did not wait")
		}

		<-f.site.decoders.running
		for range 2 {
			f.expect(target, 200, "the game", browser)
		}
	})
}
