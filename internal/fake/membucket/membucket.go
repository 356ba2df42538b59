// Package membucket is a store in memory, for tests and benchmarks. It does not import package store, so that the tests of that package
// can use it. The package has no goroutines.
package membucket

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"slices"
	"sync"
)

// Bucket keeps a store's files in memory, by folder and name. It implements store.Bucket, whose comments describe the methods. The zero
// value is empty, and is safe for concurrent use.
type Bucket struct {
	mu      sync.Mutex
	folders map[string]map[string][]byte
}

func (b *Bucket) Create(_ context.Context, folder, name string, data []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	if _, exists := b.folders[folder][name]; exists {
		return fs.ErrExist
	}

	if b.folders == nil {
		b.folders = map[string]map[string][]byte{}
	}
	if b.folders[folder] == nil {
		b.folders[folder] = map[string][]byte{}
	}
	b.folders[folder][name] = bytes.Clone(data)
	return nil
}

func (b *Bucket) Read(_ context.Context, folder, name string) ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	data, exists := b.folders[folder][name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return bytes.Clone(data), nil
}

func (b *Bucket) List(_ context.Context, folder string) ([]string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.folders[folder])), nil
}

func (b *Bucket) Delete(_ context.Context, folder, name string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.folders[folder], name)
	return nil
}

// Clone returns a bucket with the files that b has now. Later changes to either leave the other as it is.
func (b *Bucket) Clone() *Bucket {
	b.mu.Lock()
	defer b.mu.Unlock()

	clone := &Bucket{folders: map[string]map[string][]byte{}}
	for folder, files := range b.folders {
		clone.folders[folder] = maps.Clone(files)
	}
	return clone
}
