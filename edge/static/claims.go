package static

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/zlib"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"github.com/andybalholm/brotli"
)

// claim says that the content with an ETag has an encoding.
type claim struct{ etag, encoding string }

// claims verifies the Content-Encoding that _headers gives a file. Sites from hosts that ignore this header often set it on uncompressed
// files, which browsers would then fail to decode. The zero value is ready, and safe for concurrent use.
type claims struct {
	results sync.Map // claim to bool

	mu    sync.Mutex // serializes the checks, because each may need a decoder's memory
	count int        // of results; guarded by mu
}

// verify reports whether f is encoded as the header's value says. Of a list, it checks the outermost encoding.
func (c *claims) verify(f *file, etag, value string) (bool, error) {
	outermost := value[strings.LastIndex(value, ",")+1:]
	key := claim{etag, strings.ToLower(strings.TrimSpace(outermost))}
	if result, ok := c.results.Load(key); ok {
		return result.(bool), nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if result, ok := c.results.Load(key); ok {
		return result.(bool), nil
	}
	err := checkEncoding(f, key.encoding)
	if _, isReadError := errors.AsType[*fs.PathError](err); isReadError {
		return false, err
	}

	if c.count == maxETags {
		c.results.Clear()
		c.count = 0
	}
	c.results.Store(key, err == nil)
	c.count++
	return err == nil, nil
}

var errNotEncoded = errors.New("not encoded")

// checkEncoding returns nil if f has the encoding. Brotli and raw DEFLATE have no magic number, and plain text can pass for the start of
// either, so it decodes those to the end.
func checkEncoding(f *file, encoding string) error {
	content := bufio.NewReader(f.content())
	start, err := content.Peek(512)
	if len(start) == 0 || err != nil && !errors.Is(err, io.EOF) {
		return err
	}

	var matches bool
	switch encoding {
	case "gzip", "x-gzip":
		matches = bytes.HasPrefix(start, []byte("\x1f\x8b"))
	case "zstd": // a frame, or a skippable frame (RFC 8878)
		matches = bytes.HasPrefix(start, []byte("\x28\xb5\x2f\xfd")) || bytes.HasPrefix(start[1:], []byte("\x2a\x4d\x18"))
	case "br":
		return decodeAll(brotli.NewReader(content), content)
	case "deflate": // browsers accept it with or without the zlib wrapper
		if wrapped, err := zlib.NewReader(f.content()); err == nil {
			_, err = io.Copy(io.Discard, wrapped)
			return err
		}
		return decodeAll(flate.NewReader(content), content)
	default: // trust an unknown encoding, unless the file is text or has a well-known format
		matches = http.DetectContentType(start) == "application/octet-stream"
	}
	if !matches {
		return errNotEncoded
	}
	return nil
}

// decodeAll returns nil if the decoder accepts its whole input.
func decodeAll(decoder io.Reader, input *bufio.Reader) error {
	if _, err := io.Copy(io.Discard, decoder); err != nil {
		return err
	}
	if _, err := input.Peek(1); !errors.Is(err, io.EOF) {
		return errors.Join(errNotEncoded, err)
	}
	return nil
}
