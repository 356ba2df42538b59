package deploy

import (
	"strings"
	"testing"
)

func TestHealthURLIsPrintedIfAllNodesHaveIt(t *testing.T) {
	line := "Point an uptime service at https://play.example.com/rooms/v1/" + appID + "/health"
	for versions, want := range map[string]string{"0.8.0": line, "0.10.0+abc 1.0.0": line, "0.8.0 0.7.0+abc": "", "0.6.0": ""} {
		var got string
		f := &fleet{file: &file{domain: "play.example.com"}, say: Config{Progress: func(line string) { got += line }}.progress()}
		for version := range strings.FieldsSeq(versions) {
			h := new(host)
			h.status.Version = version
			f.hosts = append(f.hosts, h)
		}
		if reportHealthURL(f); got != want {
			t.Errorf("%s: got %q, want %q", versions, got, want)
		}
	}
}
