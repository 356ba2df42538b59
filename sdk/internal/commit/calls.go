package commit

import (
	"context"
	"errors"
	"io/fs"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// callKind says which method of store.Bucket a call uses: Create, Read, List or Delete.
type callKind int

const (
	callCreate callKind = 1 + iota
	callRead
	callList
	callDelete
	callKinds
)

// isAnswer reports whether the result err shows that the bucket works. Besides success, that is true for a Create that finds an existing
// file, and for a Read that finds none.
func (k callKind) isAnswer(err error) bool {
	return err == nil || k == callCreate && errors.Is(err, fs.ErrExist) || k == callRead && errors.Is(err, fs.ErrNotExist)
}

// watchFunc runs a call of a bucket, and may stop waiting for it. If it returns an error, the call may therefore still be running.
type watchFunc func(ctx context.Context, kind callKind, call func(context.Context) error) error

// watchedBucket is a store.Bucket that runs each call through watch.
type watchedBucket struct {
	bucket store.Bucket
	watch  watchFunc
}

func (b watchedBucket) Create(ctx context.Context, folder, name string, data []byte) error {
	return b.watch(ctx, callCreate, func(ctx context.Context) error { return b.bucket.Create(ctx, folder, name, data) })
}

func (b watchedBucket) Read(ctx context.Context, folder, name string) ([]byte, error) {
	return watchValue(ctx, b.watch, callRead, func(ctx context.Context) ([]byte, error) { return b.bucket.Read(ctx, folder, name) })
}

func (b watchedBucket) List(ctx context.Context, folder string) ([]string, error) {
	return watchValue(ctx, b.watch, callList, func(ctx context.Context) ([]string, error) { return b.bucket.List(ctx, folder) })
}

func (b watchedBucket) Delete(ctx context.Context, folder, name string) error {
	return b.watch(ctx, callDelete, func(ctx context.Context) error { return b.bucket.Delete(ctx, folder, name) })
}

// watchedFolders is a store.FolderLister that runs each call through watch.
type watchedFolders struct {
	lister store.FolderLister
	watch  watchFunc
}

func (f watchedFolders) Folders(ctx context.Context) ([]string, error) {
	return watchValue(ctx, f.watch, callList, f.lister.Folders)
}

func watchValue[T any](ctx context.Context, watch watchFunc, kind callKind, call func(context.Context) (T, error)) (none T, err error) {
	var value T
	err = watch(ctx, kind, func(ctx context.Context) (err error) {
		value, err = call(ctx)
		return err
	})
	if err != nil { // the call may still write to value
		return none, err
	}
	return value, nil
}
