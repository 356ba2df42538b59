package websocket

import (
	"strings"
	"testing"
)

func TestRefusalHasABoundedBody(t *testing.T) {
	long := strings.Repeat("x", 2*maxRefusal)
	for response, want := range map[string]string{
		"Content-Length: 2\r\n\r\nnot this":                  "no",
		"Transfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n": "no",
		"\r\n" + long:                           long[:maxRefusal],
		"Content-Encoding: gzip\r\n\r\n" + long: "",
		"malformed":                             "",
	} {
		if got := readRefusal(401, strings.NewReader(response)); got.Status != 401 || string(got.Body) != want {
			t.Errorf("%.40q: got %d and %.40q", response, got.Status, got.Body)
		}
	}
}
