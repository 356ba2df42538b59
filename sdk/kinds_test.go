package sdk

import (
	"errors"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestInvalidKindsAreRejected(t *testing.T) {
	save := func(*Room) ([]byte, error) { return nil, nil }
	for want, h := range map[string]Handlers{
		`the invalid key "a:b"`:                  {Kinds: map[string]Handlers{"a:b": {Save: save}}},
		`the invalid key ""`:                     {Kinds: map[string]Handlers{"": {Save: save}}},
		"the kind a has Kinds of its own":        {Kinds: map[string]Handlers{"a": {Kinds: map[string]Handlers{"b": {}}}}},
		"the kind a has no handler Save":         {Save: save, Kinds: map[string]Handlers{"a": {}}},
		"the handlers beside Kinds have no Save": {Gone: func(*Room) {}, Kinds: map[string]Handlers{"a": {Save: save}}},
	} {
		_, err := NewBackend(BackendConfig{Addrs: []string{"localhost:1"}, Secret: "s", Store: store.Dir(t.TempDir())}, h)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestReasonForAnUnknownKindIsShortAndPlain(t *testing.T) {
	ks, err := newKinds(Handlers{Kinds: map[string]Handlers{"match": {}}})
	testenv.Check(t, err)
	_, _, err = ks.forText([]byte("<b>\n\xff"+strings.Repeat("é", 500)), wire.CodeRoomNotFound)
	refusal, _ := errors.AsType[*CloseError](err)
	if refusal == nil || len(refusal.Reason) > wire.MaxReason || !strings.Contains(refusal.Reason, `"?b`+strings.Repeat("?", 30)+`";`) {
		t.Errorf("got %v", err)
	}
}

func TestSaveNeedsAStoreOrNoStore(t *testing.T) {
	saves := Handlers{Save: func(*Room) ([]byte, error) { return nil, nil }}
	for _, h := range []Handlers{saves, {Kinds: map[string]Handlers{"a": saves, "b": {}}}} {
		cfg := BackendConfig{Addrs: []string{"localhost:1"}, Secret: "s"}
		if _, err := NewBackend(cfg, h); err == nil || !strings.Contains(err.Error(), "set Store, or NoStore") {
			t.Errorf("without a store: got %v", err)
		}
		cfg.NoStore = true
		if _, err := NewBackend(cfg, h); err != nil {
			t.Errorf("with NoStore: got %v", err)
		}
	}

	both := BackendConfig{Addrs: []string{"localhost:1"}, Secret: "s", Store: store.Dir(t.TempDir()), NoStore: true}
	if _, err := NewBackend(both, saves); err == nil || !strings.Contains(err.Error(), "both set") {
		t.Errorf("with both: got %v", err)
	}
}
