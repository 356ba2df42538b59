package room

import "testing"

func TestChooseVersion(t *testing.T) {
	resting, inUse := KeptVersion{Version: "kept"}, KeptVersion{Version: "kept", ForPlayers: true}
	for name, c := range map[string]struct {
		sessions, newcomers []string
		kept                KeptVersion
		want                string
	}{
		"nobody cares":                     {[]string{""}, []string{""}, KeptVersion{}, ""},
		"a session decides":                {[]string{"", "old"}, []string{"live"}, inUse, "old"},
		"players of other nodes decide":    {nil, []string{"live"}, inUse, "kept"},
		"a resting room keeps its version": {nil, []string{""}, resting, "kept"},
		"a newcomer changes it":            {nil, []string{"missing", "live"}, resting, "live"},
		"a lone newcomer waits":            {nil, []string{"missing"}, resting, "missing"},
		"it blocks no other newcomer":      {nil, []string{"missing", ""}, resting, "kept"},
		"it blocks no session":             {[]string{""}, []string{"missing"}, KeptVersion{}, ""},
	} {
		if got := chooseVersion(c.sessions, c.newcomers, c.kept, func(v string) bool { return v == "live" }); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
