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

// maxDecoders limits the memory for decompression, because each Brotli stream may need 16 MiB.
const maxDecoders = 8

// errDamaged marks a file that cannot be decompressed.
var errDamaged = errors.New("damaged")

// decoders decompresses files for the browsers that cannot. Over plain HTTP, they accept Brotli only from localhost, so a phone could
// otherwise not load a Unity build from a developer's computer. It is safe for concurrent use.
type decoders struct {
	running chan struct{} // has one element for each file that is being decompressed
}

func newDecoders() decoders { return decoders{make(chan struct{}, maxDecoders)} }

func canDecode(encoding string) bool { return encoding == "br" || encoding == "gzip" }

// serve sends the whole content of a file, without a length, and waits if too many are being sent. The response has its other headers
// already. After an error, the response is incomplete.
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

// markingReader marks its errors with errDamaged, which tells them from those of a client that has left.
type markingReader struct{ content io.Reader }

func (m markingReader) Read(part []byte) (int, error) {
	n, err := m.content.Read(part)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: %w", errDamaged, err)
	}
	return n, err
}
