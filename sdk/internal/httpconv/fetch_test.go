package httpconv

import (
	"net/http"
	"strings"
	"testing"
)

func TestFetchRejectsAHeaderThatWouldBecomeTwo(t *testing.T) {
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	req.Header.Set("X-Name", "ann\r\nIdempotency-Key: 1")
	if _, err := FetchRequest("bag", req, nil); err == nil || !strings.Contains(err.Error(), "X-Name") {
		t.Errorf("got %v", err)
	}
}
