package trust

import (
	"bytes"
	"errors"
	"testing"
)

func TestSealedBytesOpenUnderTheirNameWhileTheSecretIsKnown(t *testing.T) {
	k := fixedKeys("games", fixedSecret(1))
	data := []byte("a private key")
	sealed := k.Seal("edge.key", data)
	if bytes.Contains(sealed, data) || len(sealed) != len(data)+SealOverhead {
		t.Fatalf("sealed as %q", sealed)
	}
	if bytes.Equal(sealed, k.Seal("edge.key", data)) {
		t.Error("sealed twice, the bytes are the same")
	}
	if got, err := k.Open("edge.key", sealed); err != nil || !bytes.Equal(got, data) {
		t.Errorf("opened as %q, %v", got, err)
	}
	if _, err := k.Open("other.key", sealed); !errors.Is(err, ErrDecrypt) {
		t.Errorf("under another name: %v", err)
	}
	for i := range sealed {
		damaged := bytes.Clone(sealed)
		damaged[i] ^= 1
		if _, err := k.Open("edge.key", damaged); !errors.Is(err, ErrDecrypt) {
			t.Fatalf("with a damaged byte %d: %v", i, err)
		}
		if _, err := k.Open("edge.key", sealed[:i]); !errors.Is(err, ErrDecrypt) {
			t.Fatalf("cut at %d: %v", i, err)
		}
	}

	next, err := k.Add(fixedSecret(2))
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Use(next); err != nil {
		t.Fatal(err)
	}
	if _, err := k.Open("edge.key", sealed); err != nil {
		t.Errorf("with a new primary secret: %v", err)
	}
	if err := k.Drop(SealingKeyID(sealed)); err != nil {
		t.Fatal(err)
	}
	if _, err := k.Open("edge.key", sealed); !errors.Is(err, ErrDecrypt) {
		t.Errorf("after its secret was dropped: %v", err)
	}
}
