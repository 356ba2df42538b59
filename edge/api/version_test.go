package api

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestCreateWithBackendVersion(t *testing.T) {
	r := newTestAPI(t, nil)
	create := func(version, key string) *httptest.ResponseRecorder {
		path := "/" + testApp.String() + "/create?backendVersion=" + version
		return r.do("POST", path, "", "Authorization", r.token(testApp, "ann"), "Idempotency-Key", key)
	}
	checkResponse(t, "valid version", create("1%2Ba", "key"), 200, "")
	if got := r.rooms.requests()[0].BackendVersion; got != "1+a" {
		t.Errorf("requested version %q", got)
	}
	checkResponse(t, "same key with another version", create("2", "key"), 422, "idempotency_key_reused")
	checkResponse(t, "long version", create(strings.Repeat("1", 65), ""), 400, "bad_backend_version")

	r.rooms.create = func(context.Context, int) (wire.RoomID, error) { return 0, ErrNoBackend }
	if w := create("3", ""); w.Code != 503 || !strings.Contains(w.Body.String(), `version \"3\"`) {
		t.Errorf("version without a backend: %d %s", w.Code, w.Body)
	}
}
