package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// An oversized response must be reported as too large, and not as invalid JSON.
func TestOversizedResponseIsReported(t *testing.T) {
	long := []byte(`{"backends":[{"storeId":"` + strings.Repeat("a", maxResponseBytes) + `"}]}`)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(long) }))
	defer node.Close()
	c, err := NewClient(node.URL, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Backends(t.Context(), ""); err == nil || !strings.Contains(err.Error(), "--app") {
		t.Errorf("got %v", err)
	}
}
