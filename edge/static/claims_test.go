//go:build unix

package static

import (
	"bytes"
	"compress/zlib"
	"errors"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestEncodingThatAFileLacksIsIgnored(t *testing.T) {
	for _, claimed := range []string{"gzip", "GZip", "x-gzip", "br", "deflate", "zstd", "gzip, br", "compress", "UTF-8"} {
		f := newFixture(t)
		f.write("_headers", "/*\n Cache-Control: max-age=5\n Content-Encoding: "+claimed)
		for _, content := range []string{"", "start()", "x = 1", ";(() => {})()", "\x00asm\x01\x00\x00\x00", "\x89PNG\r\n\x1a\n"} {
			f.write("a.js", content)
			for _, accepted := range []string{acceptsAll, "Accept-Encoding: identity"} {
				f.expectHeaders(f.expect("/a.js", 200, content, browser, accepted), "Content-Encoding: ", "Cache-Control: max-age=5")
			}
		}
		if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "_headers") {
			t.Errorf("%s: want one warning, got:\n%s", claimed, log)
		}
	}
}

// Depending on its first bytes, text reads as the header of a long uncompressed block, or as a stream that has already ended.
func TestTextDoesNotPassForBrotliOrDeflate(t *testing.T) {
	for _, claimed := range []string{"br", "deflate"} {
		f := newFixture(t)
		f.write("_headers", "/*\n Content-Encoding: "+claimed)
		for first := ' '; first <= '~'; first++ {
			for _, line := range []string{"let a;\n", "\n\n\t\n"} {
				content := string(first) + strings.Repeat(line, 1000)
				f.write("a.js", content)
				f.expectHeaders(f.expect("/a.js", 200, content, acceptsAll), "Content-Encoding: ")
			}
		}
	}
}

func TestEncodingThatAFileHasIsSentUnderAnyName(t *testing.T) {
	var deflated bytes.Buffer
	w := zlib.NewWriter(&deflated)
	_, err := w.Write([]byte("the game"))
	testenv.Check(t, errors.Join(err, w.Close()))
	gzipped := compress(t, encodings[1], "the game")

	for _, c := range []struct{ claimed, content string }{
		{"gzip", gzipped},
		{"br", compress(t, encodings[0], "the game")},
		{"gzip, br", compress(t, encodings[0], gzipped)},
		{"deflate", deflated.String()},
		{"deflate", deflated.String()[2 : deflated.Len()-4]},
		{"zstd", "\x28\xb5\x2f\xfd\x20\x00\x01\x00\x00"},
		{"aes128gcm", "\x01\x02\x03"},
	} {
		f := newFixture(t, "a.wasm")
		f.write("_headers", "/*\n Content-Encoding: "+c.claimed)
		f.expectHeaders(f.expect("/a.wasm", 200, "a.wasm", acceptsAll), "Content-Encoding: ")
		f.write("a.wasm", c.content)
		f.expectHeaders(f.expect("/a.wasm", 200, c.content, acceptsAll), "Content-Encoding: "+c.claimed, "Content-Type: application/wasm")
	}
}

func TestIgnoredEncodingKeepsCompressedCopiesAndUnityBuilds(t *testing.T) {
	f := newFixture(t, "a.js", "a.js.br", "Build/a.wasm.br")
	f.write("_headers", "/*\n Content-Encoding: gzip\n")

	f.expectHeaders(f.expect("/a.js", 200, "a.js.br", acceptsAll), "Content-Encoding: br")
	f.expectHeaders(f.expect("/Build/a.wasm.br", 200, "Build/a.wasm.br", acceptsAll), "Content-Encoding: br", "Content-Type: application/wasm")
}
