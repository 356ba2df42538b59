package demo

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The demo checks the delivery guarantees itself and exits with an error on any violation.
func TestDemoRecoversFromBothFailures(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real processes")
	}
	binary := filepath.Join(t.TempDir(), "trunkline")
	if out, err := exec.Command("go", "build", "-o", binary, "..").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	out, err := exec.CommandContext(t.Context(), binary, "demo", "--before=200ms", "--after=200ms").CombinedOutput()
	if err != nil || strings.Count(string(out), "RECOVERED") != 2 {
		t.Fatalf("demo failed: %v\n%s", err, out)
	}
}

func TestCountReply(t *testing.T) {
	for _, tt := range []struct {
		name, reply string
		replies     int
		wantErr     bool
	}{
		{"next message", "7 3 alpha", 1, false},
		{"after a lost reply", "7 4 alpha", 1, false},
		{"repeated by the next backend", "7 2 beta", 0, false},
		{"repeated by the same backend", "7 2 alpha", 0, true},
		{"out of order", "7 1 alpha", 0, true},
		{"for another client", "8 3 alpha", 0, true},
		{"never sent", "7 5 alpha", 0, true},
		{"malformed", "7", 0, true},
	} {
		c := client{id: 7, sent: 4, highestReply: 2, latestReply: 2, backend: "alpha"}
		err := c.countReply([]byte(tt.reply))
		if (err != nil) != tt.wantErr || c.replies != tt.replies {
			t.Errorf("%s: got %+v, error %v", tt.name, c, err)
		}
	}
}
