package api

import (
	"strings"
	"testing"
)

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
	checkResponse(t, "line break", r.do("POST", path, "", "Authorization", token, "Trunkline-Region", "a%0Ab"), 400, "bad_region")
}

func TestCreateIgnoresAnInvalidRegionInItsQuery(t *testing.T) {
	r := newTestAPI(t, nil)
	path, token := "/"+testApp.String()+"/create", r.token(testApp, "ann")
	for i, region := range []string{"a%0Ab", "%FF", strings.Repeat("r", 65)} {
		checkResponse(t, region, r.do("POST", path+"?region="+region, "", "Authorization", token), 200, "")
		if home := r.rooms.requests()[i].Home; home != "" {
			t.Errorf("%s gives the home %q", region, home)
		}
	}
}
