package commit

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// identityFixture is a backend's use of a directory, without a node.
type identityFixture struct {
	t       *testing.T
	dir     string
	monitor *StoreMonitor
}

func newIdentityFixture(t *testing.T) *identityFixture { return startIdentityFixture(t, t.TempDir()) }

func startIdentityFixture(t *testing.T, dir string) *identityFixture {
	id, err := store.Check(t.Context(), store.Dir(dir))
	testenv.Check(t, err)
	f := &identityFixture{t, dir, NewStoreMonitor(store.Dir(dir), slog.New(slog.DiscardHandler))}
	f.monitor.identity.id = id
	return f
}

func (f *identityFixture) open(room wire.RoomID, epoch wire.Epoch) (*roomWriter, error) {
	w := &roomWriter{bucket: f.monitor, cleaner: cleaner{Bucket: f.monitor, wg: new(sync.WaitGroup)}, id: room, epoch: epoch}
	f.t.Cleanup(w.cleaner.wg.Wait)
	_, err := w.open(f.t.Context())
	return w, err
}

func (f *identityFixture) commit(room wire.RoomID, epoch wire.Epoch) *roomWriter {
	f.t.Helper()
	w, err := f.open(room, epoch)
	testenv.Check(f.t, err)
	testenv.Check(f.t, w.commit(store.State{Content: []byte("a")}))
	testenv.Check(f.t, w.cleaner.await(0))
	return w
}

func (f *identityFixture) remove(path string) {
	testenv.Check(f.t, os.RemoveAll(filepath.Join(f.dir, path)))
}

// mount puts another directory in the store's place.
func (f *identityFixture) mount(other string) {
	f.remove(".")
	testenv.Check(f.t, os.CopyFS(f.dir, os.DirFS(other)))
}

func (f *identityFixture) expectOtherStore(rooms ...wire.RoomID) {
	f.t.Helper()
	for _, room := range rooms {
		if _, err := f.open(room, 9); !errors.Is(err, errStoreChanged) {
			f.t.Errorf("opening room %v: got %v, want %v", room, err, errStoreChanged)
		}
	}
	if err := f.monitor.check(f.t.Context(), true); !errors.Is(err, errStoreChanged) {
		f.t.Errorf("the check: got %v, want %v", err, errStoreChanged)
	}
}

// Proves rule 39.4.
func TestBackendWritesADeletedStoreIDAgain(t *testing.T) {
	for name, cleanUp := range map[string]func(*identityFixture){
		"with a room of its own": func(f *identityFixture) {
			f.commit(2, 1)
			f.remove("store")
			f.monitor.identity.folders = nil
		},
		"with another backend's room": func(f *identityFixture) {
			startIdentityFixture(f.t, f.dir).commit(2, 1)
			f.remove("store")
		},
		"with the seal gone too": func(f *identityFixture) {
			testenv.Check(f.t, f.commit(2, 1).commit(store.State{Content: []byte("b")}))
			f.remove("store")
			f.remove("room-2/0000000000000001")
		},
		"before the first room": func(f *identityFixture) { f.remove("store/id") },
	} {
		t.Run(name, func(t *testing.T) {
			f := newIdentityFixture(t)
			cleanUp(f)
			f.commit(3, 2)
			if got, want := startIdentityFixture(t, f.dir).monitor.identity.id, f.monitor.identity.id; got != want {
				t.Errorf("the next backend finds the ID %x, want %x", got, want)
			}
		})
	}
}

// Proves rule 39.4.
func TestBackendAcceptsANewIDInItsIntactStore(t *testing.T) {
	f := newIdentityFixture(t)
	spare := startIdentityFixture(t, f.dir)
	f.commit(2, 1)
	f.remove("store/id")
	startIdentityFixture(t, f.dir)
	testenv.Check(t, f.monitor.check(t.Context(), true))
	f.commit(3, 2)
	spare.commit(2, 3)
	spare.commit(4, 3)
}

func TestRunningBackendSaysWhyItsStoreIsClosed(t *testing.T) {
	const text = "not for backends: it has moved"
	f := newIdentityFixture(t)
	testenv.Check(t, os.WriteFile(filepath.Join(f.dir, "store", "id"), []byte(text+"\n"), 0o600))
	_, openErr := f.open(2, 1)
	for _, err := range []error{openErr, f.monitor.check(t.Context(), true)} {
		if err == nil || !strings.HasSuffix(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

// Rule 39.5: A wrong store does not pass for the right one.
func TestCommitsBelowALostMountDoNotMakeItTheStore(t *testing.T) {
	f := newIdentityFixture(t)
	running := f.commit(2, 1)
	loading, err := f.open(3, 1)
	testenv.Check(t, err)
	f.mount(t.TempDir())
	for range 3 {
		if running.commit(store.State{Content: []byte("b")}) == nil || loading.commit(store.State{Content: []byte("b")}) == nil {
			t.Fatal("a commit has succeeded")
		}
	}
	f.expectOtherStore(2, 3, 4)
}

// Proves rule 39.5.
func TestOtherStoreWithARoomOfTheSameNameIsNotAccepted(t *testing.T) {
	f, other := newIdentityFixture(t), newIdentityFixture(t)
	other.commit(2, 1)
	running := f.commit(2, 5)
	f.mount(other.dir)
	if running.commit(store.State{Content: []byte("b")}) == nil {
		t.Fatal("a commit has succeeded")
	}
	f.expectOtherStore(2, 3)
}
