package store

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// createHook is a directory with another Create.
type createHook struct {
	Dir
	create func() error
}

func (h createHook) Create(context.Context, string, string, []byte) error { return h.create() }

func TestBackendsThatStartTogetherGetOneStoreID(t *testing.T) {
	dir, first := Dir(t.TempDir()), wire.StoreID(0)
	second, err := Check(t.Context(), createHook{dir, func() (err error) {
		first, err = Check(t.Context(), dir)
		testenv.Check(t, err)
		return fs.ErrExist
	}})
	testenv.Check(t, err)
	other, err := Check(t.Context(), Dir(t.TempDir()))
	if err != nil || first == 0 || second != first || other == first {
		t.Errorf("one store has the IDs %x and %x, and another has %x (error %v)", first, second, other, err)
	}
}

func TestCheckRejectsAnUnusableBucket(t *testing.T) {
	dir := Dir(t.TempDir())
	_, err := Check(t.Context(), dir)
	testenv.Check(t, err)
	expect := func(bucket Bucket, want string) {
		t.Helper()
		if _, err := Check(t.Context(), bucket); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	expect(createHook{dir, func() error { return fs.ErrPermission }}, "may read, write and list")
	expect(createHook{dir, func() error { return nil }}, "If-None-Match")
	testenv.Check(t, os.WriteFile(filepath.Join(string(dir), "store", "id"), []byte("00000000\n"), 0o600))
	expect(dir, "damaged")
}
