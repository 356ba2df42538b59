package placement

import "testing"

// A node of 0.5.0 proposes regions as clients and backends have spelled them.
func TestStoredRegionsAreReadInLowerCase(t *testing.T) {
	w := newHomeFixture(t, HomesLevel, rightStore)
	row := w.open("IAD", Home{"SYD", HomeNamed})
	placed, _ := w.table.Lookup(appA, 1)
	backend, _ := w.table.Backend(placed.Backend)
	if candidate := w.table.Candidates(appA, nil)[0]; backend.Region != "iad" || candidate.Region != "iad" {
		t.Errorf("the backend is in %s, and its candidate in %s", backend.Region, candidate.Region)
	}
	check := func() {
		t.Helper()
		w.wantRegion(Ask{AskerRegion: "fra"}, "syd")
		if home := w.table.Home(appA, 1); home != (Home{"syd", HomeNamed}) {
			t.Errorf("the home is %+v", home)
		}
	}
	check()
	w.rest(row, 5000)
	check()
	if region, home := w.table.Destination(appA, 2, Ask{NamedHome: "Fra"}); region != "fra" || home.Region != "fra" {
		t.Errorf("a new room goes to %s, with the home %+v", region, home)
	}
}

func TestFoldRegionKeepsTheLength(t *testing.T) {
	if got := FoldRegion("@AZ[ São Ⱥ\xff"); got != "@az[ são Ⱥ\xff" {
		t.Errorf("got %q", got)
	}
}
