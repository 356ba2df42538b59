package agent

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyAChangeOfTheBusyFileIsATouch(t *testing.T) {
	path := filepath.Join(t.TempDir(), "busy")
	file, err := newBusyFile(path)
	if err != nil {
		t.Fatal(err)
	}
	future := time.Now().Add(time.Hour)
	for _, step := range []struct {
		name string
		do   func() error
		want bool
	}{
		{"nothing", func() error { return nil }, false},
		{"a time in the future", func() error { return os.Chtimes(path, future, future) }, true},
		{"that time again", func() error { return nil }, false},
		{"a deletion", func() error { return os.Remove(path) }, false},
		{"a new file", func() error { return os.WriteFile(path, nil, 0o600) }, true},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if got := file.wasTouched(); got != step.want {
			t.Errorf("after %s, got %v", step.name, got)
		}
	}
}

func TestInvalidReadyPaths(t *testing.T) {
	for path, isValid := range map[string]bool{
		"": true, "/": true, "/r/{room}?deep=1": true, "healthz": false, "http://a/b": false, "/a b": false, "/%zz": false, "/{port}": false,
	} {
		if err := checkReadyPath(path); (err == nil) != isValid {
			t.Errorf("%q: got %v", path, err)
		}
	}
}
