//go:build e2e && nightly

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Rule 33.2: A duplicate `Idempotency-Key` runs no handler, also on the next backend. An SDK that cannot read the keys leaves
// the room unharmed.
func TestOlderSDKRefusesKeyedRequestsWithoutDamage(t *testing.T) {
	t.Parallel()
	checkout, program, dir := testenv.CheckOut(t, "a99d6306"), filepath.Join(t.TempDir(), "openroom"), t.TempDir()
	harness.Check(t, os.CopyFS(filepath.Join(checkout, "openroom"), os.DirFS("testdata/openroom")))
	run(t, checkout, "go", "build", "-trimpath", "-o", program, "./openroom")
	expectFromOld := func(want string) {
		t.Helper()
		if out, err := exec.Command(program, dir).Output(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("the older SDK prints %q, want %q (error %v)", out, want, err)
		}
	}
	open := func() (*store.Writer, store.State) {
		w, state, err := store.Open(t.Context(), store.Dir(dir), 1, 1)
		harness.Check(t, err)
		return w, state
	}

	w, _ := open()
	harness.Check(t, w.Commit(t.Context(), store.State{Content: []byte("plain")}))
	expectFromOld("plain <nil>")

	keyed := store.State{Content: []byte("keyed"), Requests: []store.Request{{Key: [16]byte{1}, Status: 200, Response: []byte("\x00\x00ok")}}}
	w, _ = open()
	harness.Check(t, w.Commit(t.Context(), keyed))
	for range 2 { // the newest record is first the state, and then a seal
		expectFromOld("is damaged")
		if _, state := open(); !reflect.DeepEqual(state, keyed) {
			t.Fatalf("the store has %+v", state)
		}
	}
}
