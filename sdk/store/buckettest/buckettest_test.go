package buckettest

import (
	"bytes"
	"context"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// flawed is a bucket in memory that has one flaw, or none. Its instances share the files, but not the cache.
type flawed struct {
	flaw         string
	files, cache *sync.Map
}

func (b flawed) key(folder, name string) string {
	if b.flaw == "ignores the folder" {
		return "/" + name
	}
	return folder + "/" + name
}

func (b flawed) Create(_ context.Context, folder, name string, data []byte) error {
	key := b.key(folder, name)
	_, exists := b.files.Load(key)
	switch {
	case b.flaw == "stores text":
		data = bytes.ToValidUTF8(data, nil)
	case b.flaw == "truncates":
		data = data[:min(len(data), 1<<16)]
	case b.flaw == "drops empty files" && len(data) == 0, b.flaw == "hides a conflict" && exists:
		return nil
	case b.flaw == "overwrites", b.flaw == "looks before it writes" && !exists:
		time.Sleep(time.Second)
		b.files.Store(key, data)
		return nil
	case b.flaw == "overwrites and reports a conflict" && exists:
		b.files.Store(key, data)
	}
	if _, exists := b.files.LoadOrStore(key, data); exists {
		return fs.ErrExist
	}
	if b.flaw == "writes in place" {
		b.files.Store(key, data[:len(data)/2])
		time.Sleep(time.Second)
		b.files.Store(key, data)
	}
	return nil
}

func (b flawed) Read(_ context.Context, folder, name string) ([]byte, error) {
	data, _ := b.files.Load(b.key(folder, name))
	if b.flaw == "caches reads" {
		data, _ = b.cache.LoadOrStore(b.key(folder, name), data)
	}
	if data != nil {
		return data.([]byte), nil
	} else if b.flaw == "reads a missing file as empty" {
		return nil, nil
	}
	return nil, fs.ErrNotExist
}

func (b flawed) List(_ context.Context, folder string) (names []string, err error) {
	prefix := b.key(folder, "")
	if b.flaw == "lists by prefix" {
		prefix = folder
	}
	for key := range b.files.Range {
		if strings.HasPrefix(key.(string), prefix) {
			_, name, _ := strings.Cut(key.(string), "/")
			names = append(names, name)
		}
	}
	switch {
	case b.flaw == "lists one page":
		names = names[:min(len(names), 1000)]
	case b.flaw == "cannot list a missing folder" && names == nil:
		err = fs.ErrNotExist
	case b.flaw == "caches listings":
		cached, _ := b.cache.LoadOrStore(folder, names)
		names = cached.([]string)
	}
	return names, err
}

func (b flawed) Delete(_ context.Context, folder, name string) error {
	switch b.flaw {
	case "never deletes":
		return nil
	case "deletes by prefix":
		for key := range b.files.Range {
			if strings.HasPrefix(key.(string), b.key(folder, name)) {
				b.files.Delete(key)
			}
		}
	}
	if _, existed := b.files.LoadAndDelete(b.key(folder, name)); !existed && b.flaw == "cannot delete twice" {
		return fs.ErrNotExist
	}
	return nil
}

func testFlawed(t *testing.T, flaw string) (files *sync.Map, err error) {
	files = new(sync.Map)
	synctest.Test(t, func(t *testing.T) {
		err = TestBucket(t.Context(), flawed{flaw, files, new(sync.Map)}, flawed{flaw, files, new(sync.Map)})
	})
	return files, err
}

// Proves rule 25.6.
func TestEachFlawBreaksItsRule(t *testing.T) {
	flaws := map[string][]string{
		"a file keeps its bytes":                {"stores text", "truncates", "drops empty files"},
		"a missing file is reported as missing": {"reads a missing file as empty", "cannot list a missing folder"},
		"a file is never overwritten":           {"overwrites", "hides a conflict", "overwrites and reports a conflict"},
		"one of concurrent creates wins":        {"looks before it writes"},
		"a file appears whole":                  {"writes in place"},
		"folders are separate":                  {"ignores the folder", "lists by prefix"},
		"a listing is complete":                 {"lists one page"},
		"a delete removes one file":             {"never deletes", "deletes by prefix"},
		"a delete of a missing file succeeds":   {"cannot delete twice"},
		"every call sees all earlier calls":     {"caches reads", "caches listings"},
	}
	for _, rule := range rules {
		if len(flaws[rule.name]) == 0 {
			t.Errorf("no flaw tests the rule %q", rule.name)
		}
		for _, flaw := range flaws[rule.name] {
			if _, err := testFlawed(t, flaw); err == nil || !strings.Contains(err.Error(), rule.name) {
				t.Errorf("a bucket that %s: got %v, want the rule %q", flaw, err, rule.name)
			}
		}
	}
}

func TestCorrectBucketPassesAndIsLeftEmpty(t *testing.T) {
	files, err := testFlawed(t, "")
	testenv.Check(t, err)
	for key := range files.Range {
		t.Errorf("the file %s is left", key)
	}
}

func TestDirectoryKeepsTheRules(t *testing.T) {
	dir := store.Dir(t.TempDir())
	testenv.Check(t, TestBucket(t.Context(), dir, dir))
}
