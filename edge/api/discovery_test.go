package api

import "testing"

func TestPingNamesANodeOfEachRegion(t *testing.T) {
	regions := []Region{{"ap", "https://ap.example.com:8443"}, {"broken", "nonsense"}, {"eu", ""}, {"us", "http://10.0.0.1:8080"}}
	r := newTestAPI(t, func(_ *Config, d *Deps) { d.Regions = func() []Region { return regions } })
	for _, version := range []string{"v1", "v2"} {
		w := r.do("GET", "/discovery/"+version+"/ping", "", "Host", "play.example.com:8080")
		checkResponse(t, version, w, 200, "")
		want := `[{"region":"ap","host":"ap.example.com","port":8443},{"region":"eu","host":"play.example.com","port":8080},` +
			`{"region":"us","host":"10.0.0.1","port":8080}]`
		if got := w.Body.String(); got != want {
			t.Errorf("%s: %s\nwant %s", version, got, want)
		}
	}
	checkResponse(t, "a host that is none", r.do("GET", "/discovery/v2/ping", "", "Host", "a b"), 400, "bad_host")
	regions = nil
	if w := r.do("GET", "/discovery/v2/ping", ""); w.Body.String() != "[]" {
		t.Errorf("without a node that accepts clients: %s", w.Body)
	}
}
