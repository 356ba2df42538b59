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
	for code, want := range map[wire.Code]string{
		wire.CodeUserRooms:    "user_room_limit",
		wire.CodeAddressRooms: "address_room_limit",
		wire.CodeStartRate:    "start_rate_limit",
		wire.CodeAgentFull:    "agents_full",
		wire.CodeAgentStops:   "agent_stopping",
		wire.CodeTryLater:     "create_refused",
	} {
		r := newTestAPI(t, nil)
		r.rooms.create = func(context.Context, int) (wire.RoomID, error) { return 0, RefusedError{Code: code, Reason: "Not now"} }
		w := r.do("POST", "/"+testApp.String()+"/create?backendVersion=2", "", "Authorization", r.token(testApp, "ann"))
		checkResponse(t, want, w, 503, want)
		if !strings.Contains(w.Body.String(), "Not now") || w.Header().Get("Retry-After") == "" {
			t.Errorf("%s: got %s with %v", want, w.Body, w.Header())
		}
	}
}
