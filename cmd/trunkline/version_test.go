package main

import (
	"runtime/debug"
	"testing"
)

func TestRecordedRevision(t *testing.T) {
	t.Parallel()
	clone := []debug.BuildSetting{{Key: "vcs.revision", Value: "998365e4c1aa5b0c"}, {Key: "vcs.modified", Value: "true"}}
	for _, c := range []struct {
		how, version string
		settings     []debug.BuildSetting
		want         string
	}{
		{"go build in a clone", "v0.0.0-20261218174035-998365e4c1aa+dirty", clone, "0.1.0+998365e4c1aa.dirty"},
		{"go install of a revision", "v0.1.1-0.20261218174035-998365e4c1aa", nil, "0.1.0+998365e4c1aa"},
		{"go install of a release", "v0.1.0", nil, "0.1.0"},
		{"go run", "(devel)", nil, "0.1.0"},
	} {
		b := buildInfo{Version: "0.1.0"}
		b.Revision, b.Modified = recordedRevision(&debug.BuildInfo{Main: debug.Module{Version: c.version}, Settings: c.settings})
		if got := b.String(); got != c.want {
			t.Errorf("%s: %s, want %s", c.how, got, c.want)
		}
	}
}
