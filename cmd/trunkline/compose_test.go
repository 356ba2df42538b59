package main

import (
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestComposeBuildsOnceAndSurvivesAReboot(t *testing.T) {
	t.Parallel()
	var file struct {
		Services map[string]struct {
			Build   any
			Restart string
		}
	}
	text, err := os.ReadFile(filepath.Join(repository, "deploy/compose.yaml"))
	if err == nil {
		err = yaml.Unmarshal(text, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	builds := 0
	for name, service := range file.Services {
		if service.Build != nil {
			builds++
		}
		if service.Restart != "unless-stopped" {
			t.Errorf("%s has the restart policy %q", name, service.Restart)
		}
	}
	if builds != 1 {
		t.Errorf("%d services build the image, want 1", builds)
	}
}
