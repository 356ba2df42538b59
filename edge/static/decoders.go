package static

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/andybalholm/brotli"
)

// maxDecoders is the number of files that may be decompressed at once. It limits memory, because each Brotli stream may need 16 MiB.
const maxDecoders = 8

// errDamaged marks a file that cannot be decompressed.
var errDamaged = errors.New("damaged")

// decoders decompresses files for browsers that do not accept their encoding. Over plain HTTP, browsers accept Brotli only from localhost,
// so a phone could otherwise not load a Unity build from a developer's computer. It is safe for concurrent use.
type decoders struct {
	running chan struct{} // has one element for each file that is being decompressed
}

func newDecoders() decoders { return decoders{make(chan struct{}, maxDecoders)} }

func canDecode(encoding string) bool { return encoding == "br" || encoding == "gzip" }

// serve sends the whole decompressed content of a file, without a Content-Length. It adds "-decoded" to the ETag, and answers 304 if the
// client has that version. The caller has already set the other headers. It waits while maxDecoders other files are being sent, and after
// an error, the response is incomplete.
func (d decoders) serve(w http.ResponseWriter, r *http.Request, f *file, encoding string) error {
	if etag := w.Header().Get("ETag"); etag != "" {
		etag = strings.TrimSuffix(etag, `"`) + `-decoded"`
		w.Header().Set("ETag", etag)
		if strings.Contains(r.Header.Get("If-None-Match"), etag) {
			w.WriteHeader(http.StatusNotModified)
			return nil
		}
	}

	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}

	select {
	case d.running <- struct{}{}:
		defer func() { <-d.running }()
	case <-r.Context().Done():
		return r.Context().Err()
	}

	content, err := decode(f.content(), encoding)
	if err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	_, err = io.Copy(w, markingReader{content})
	return err
}

func decode(compressed io.Reader, encoding string) (io.Reader, error) {
	if encoding == "br" {
		return brotli.NewReader(compressed), nil
	}
	return gzip.NewReader(compressed)
}

// markingReader wraps its read errors, other than io.EOF, in errDamaged, to tell them from the write errors of a client that has left.
type markingReader struct{ content io.Reader }

func (m markingReader) Read(part []byte) (int, error) {
	n, err := m.content.Read(part)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	return n, err
}
