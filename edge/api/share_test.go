package api

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/limits/memory"
	"github.com/trunkline-edge/trunkline/wire"
)

func listOnlyTestApp(_ *Config, d *Deps) {
	d.IsListed = func(app wire.AppID) bool { return app == testApp }
}

func TestUnlistedAppsEvictNoIdempotencyKeysOfListedOnes(t *testing.T) {
	r := newTestAPI(t, listOnlyTestApp)
	r.keyedCreates.max = 3
	create := func(app wire.AppID) string {
		return decode[roomResponse](t, r.do("POST", "/"+app.String()+"/create", "", "Authorization", r.token(app, "ann"), "Idempotency-Key", "k")).RoomID
	}
	first := create(testApp)
	for i := range byte(10) {
		create(wire.AppID{i})
	}
	if again := create(testApp); again != first {
		t.Errorf("the retry got room %s, want %s", again, first)
	}
}

func TestUnlistedAppsLeaveMemoryForBodiesOfListedOnes(t *testing.T) {
	r := newTestAPI(t, func(c *Config, d *Deps) {
		listOnlyTestApp(c, d)
		d.Memory = memory.NewBudget(400 << 10)
	})
	keepBody := func(app wire.AppID) error {
		w, q := httptest.NewRecorder(), httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("x", 40<<10)))
		_, err := readBody(w, q, bodyLimit{bytes: 1 << 20}, reserveBody(r.deps.Memory, w, q, r.consumerOf(q, app, "ann")))
		return err
	}
	for i := range byte(10) {
		_ = keepBody(wire.AppID{i})
	}
	if err := keepBody(testApp); err != nil {
		t.Error(err)
	}
}
