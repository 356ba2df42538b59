package agent

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
)

func TestMismatchOfProtocolsIsNamed(t *testing.T) {
	for _, c := range []struct {
		scheme       string
		http1, http2 bool
		want         error
	}{
		{"http", false, true, errOnlyHTTP2},
		{"http", true, true, nil}, // it only drops this request
		{"https", true, false, errLacksTLS},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
			if req.URL.Path == "/drop" {
				panic(http.ErrAbortHandler)
			}
		}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetHTTP1(c.http1)
		server.Config.Protocols.SetUnencryptedHTTP2(c.http2)
		server.Start()
		defer server.Close()
		text := c.scheme + "://" + server.Listener.Addr().String() + "/drop"
		u, _ := parseServerURL(text)
		s := newUpstream(text, u, func(sdk.Health) {}, func(sdk.Health) {})
		_, err := s.get(t.Context(), u, http.Header{})
		if got := s.mismatch.explain(t.Context(), withoutResponse(err)); err == nil || !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v after %v", c, got, err)
		}
	}
}

func TestTLSIsRecognizedWithoutATrustedCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	if !speaksTLS(t.Context(), server.Listener.Addr().String()) {
		t.Error("the server's TLS was missed")
	}
}
