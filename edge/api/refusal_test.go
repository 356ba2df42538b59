package api

import (
	"context"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/wire"
)

func TestOnlyTheSecretCreatesAsTheAppsServer(t *testing.T) {
	for _, path := range []string{"/" + testApp.String() + "/create", "/lobby/v2/" + testApp.String() + "/create"} {
		r := newTestAPI(t, nil)
		for _, credential := range []string{"Bearer " + testSecret, r.token(testApp, "server"), "", testSecret + "x", testApp.String()} {
			r.do("POST", path+"?server=true", `{"visibility":"private"}`, "Authorization", credential)
		}
		got := r.rooms.requests()
		if len(got) != 2 || !got[0].Server || got[0].User != "server" || got[1].Server || !got[1].Addr.IsValid() {
			t.Errorf("%s: got %+v", path, got)
		}
	}
}

func TestRefusedCreateNamesItsCause(t *testing.T) {
	for code, want := range map[wire.Code]struct {
		status int
		code   string
	}{
		wire.CodeUserRooms:       {429, "user_room_limit"},
		wire.CodeAddressRooms:    {429, "address_room_limit"},
		wire.CodeStartRate:       {429, "start_rate_limit"},
		wire.CodeAgentFull:       {503, "agents_full"},
		wire.CodeAgentStops:      {503, "agent_stopping"},
		wire.CodeStartFailed:     {503, "start_failed"},
		wire.CodeCreateRefused:   {503, "create_refused"},
		wire.CodeCreateForbidden: {403, "create_refused"},
	} {
		r := newTestAPI(t, nil)
		r.rooms.create = func(context.Context, int) (wire.RoomID, error) { return 0, RefusedError{Code: code, Reason: "Not now"} }
		w := r.do("POST", "/"+testApp.String()+"/create?backendVersion=2", "", "Authorization", r.token(testApp, "ann"))
		checkResponse(t, want.code, w, want.status, want.code)
		if !strings.Contains(w.Body.String(), "Not now") || (w.Header().Get("Retry-After") == "") != (want.status == 403) {
			t.Errorf("%s: got %s with %v", want.code, w.Body, w.Header())
		}
	}
}
