package api

import "testing"

func TestCreateNamesARegion(t *testing.T) {
	r := newTestAPI(t, nil)
	path, token := "/"+testApp.String()+"/create", r.token(testApp, "ann")
	checkResponse(t, "header", r.do("POST", path, "", "Authorization", token, "Trunkline-Region", "syd", "Idempotency-Key", "k"), 200, "")
	checkResponse(t, "query", r.do("POST", path+"?region=iad", "", "Authorization", token), 200, "")
	if got := r.rooms.requests(); got[0].Home != "syd" || got[1].Home != "iad" {
		t.Errorf("the homes are %q and %q", got[0].Home, got[1].Home)
	}
	reused := r.do("POST", path+"?region=fra", "", "Authorization", token, "Idempotency-Key", "k")
	checkResponse(t, "same key with another region", reused, 422, "idempotency_key_reused")
	checkResponse(t, "line break", r.do("POST", path+"?region=a%0Ab", "", "Authorization", token), 400, "bad_region")
}
