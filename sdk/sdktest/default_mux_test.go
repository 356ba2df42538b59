package sdktest_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	_ "github.com/trunkline-edge/trunkline/agent"
	_ "github.com/trunkline-edge/trunkline/sdk/store/buckettest"
)

// With the imports above, this test binary links every public package. The list lacks /debug/vars, because the Prometheus client imports
// expvar, which always registers that path.
func TestImportsAddNoDebugRoutesToTheDefaultMux(t *testing.T) {
	for _, path := range []string{"/", "/metrics", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/profile", "/debug/requests"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("an import has registered %q on http.DefaultServeMux", pattern)
		}
	}
}
