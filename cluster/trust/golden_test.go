package trust

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "rewrite testdata/*.golden")

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name+".golden")
	if *update {
		if err := os.MkdirAll("testdata", 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs from %s:\n%s", name, path, got)
	}
}

func fixedSecret(n byte) Secret {
	var s Secret
	for i := range s.bytes {
		s.bytes[i] = n + byte(i)
	}
	return s
}

// fixedKeys returns in-memory keys with secrets[0] as the primary secret.
func fixedKeys(name string, secrets ...Secret) *Keys {
	return makeKeys("", &keyring{name: name, secrets: secrets})
}
