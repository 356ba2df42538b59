package trust

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIdentitySurvivesARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.key")
	first, err := OpenIdentity(path)
	if err != nil {
		t.Fatal(err)
	}
	if second, err := OpenIdentity(path); err != nil || second.KeyHash() != first.KeyHash() {
		t.Errorf("got %v, %v, want %v", second, err, first)
	}
	if got, want := fmt.Sprintf("%#v", first), fmt.Sprintf("node key %x", first.KeyHash()); got != want {
		t.Errorf("the identity prints as %s", got)
	}
}

func TestWorldReadableIdentityIsRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.key")
	if _, err := OpenIdentity(path); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenIdentity(path); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("got %v, want an error that suggests chmod 600", err)
	}
}

func TestDamagedIdentityIsRejected(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.key")
	for _, text := range []string{"", "text", "-----BEGIN KEY-----\nAAAA\n-----END KEY-----\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenIdentity(path); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
