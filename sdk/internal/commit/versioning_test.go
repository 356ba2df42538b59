package commit

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// versionSender answers every request with itself as the file's version.
type versionSender string

func (v versionSender) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("X-Amz-Version-Id", string(v))
	return w.Result(), nil
}

func TestOnlyABucketWithVersionsCausesAWarning(t *testing.T) {
	for _, c := range []struct {
		url     string
		version versionSender
		warns   bool
	}{
		{"http://127.0.0.1/b", "3sL4kqtJ", true},
		{"http://127.0.0.1/b", "null", true}, // the file is older than the versioning, or that is suspended
		{"http://127.0.0.1/b", "", false},
		{"https://a.r2.cloudflarestorage.com/b", "7e", false},
	} {
		var log strings.Builder
		bucket := store.S3{URL: c.url, AccessKey: "a", SecretKey: "s", HTTPClient: &http.Client{Transport: c.version}}
		warnIfVersioned(t.Context(), bucket, slog.New(slog.NewTextHandler(&log, nil)))
		if strings.Contains(log.String(), "NoncurrentVersionExpiration") != c.warns {
			t.Errorf("%+v: logged %q", c, log.String())
		}
	}
}
