// Package buckettest tests an implementation of [store.Bucket]. It cannot test that a file survives a crash of the storage. Its
// goroutines end before [TestBucket] returns. sdk/js/backend/testing.js has the same rules.
package buckettest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

const (
	largeFile = 5 << 20
	manyFiles = 1100 // more than a page of most listings
	writers   = 8
)

var rules = []struct {
	name string
	test func(folder) error
}{
	{"a file keeps its bytes", keepsBytes},
	{"a missing file is reported as missing", reportsMissing},
	{"a file is never overwritten", neverOverwrites},
	{"one of concurrent creates wins", hasOneWinner},
	{"a file appears whole", appearsWhole},
	{"folders are separate", separatesFolders},
	{"a listing is complete", listsAll},
	{"a delete removes one file", deletesOne},
	{"a delete of a missing file succeeds", deletesMissing},
	{"every call sees all earlier calls", isCurrent},
}

// TestBucket returns an error that names each rule that a bucket breaks. The arguments are two instances on the same storage, as two
// backends would have. It works in new folders named test-*, and deletes their files. Like [store.Check], it first calls Prepare if
// the bucket has that method.
//
//	if err := buckettest.TestBucket(t.Context(), newBucket(), newBucket()); err != nil {
//		t.Fatal(err)
//	}
func TestBucket(ctx context.Context, first, second store.Bucket) error {
	if first == nil || second == nil {
		return errors.New("test a bucket: it is nil; pass two instances on the same storage")
	}

	for _, bucket := range []store.Bucket{first, second} {
		if b, ok := bucket.(interface{ Prepare(context.Context) error }); ok {
			if err := b.Prepare(ctx); err != nil {
				return fmt.Errorf("prepare the bucket: %w", err)
			}
		}
	}

	var broken []error
	for _, rule := range rules {
		f := folder{ctx, first, second, "test-" + strings.ToLower(rand.Text())}
		if err := errors.Join(rule.test(f), f.clear()); err != nil {
			broken = append(broken, fmt.Errorf("the bucket breaks the rule %q: %w", rule.name, err))
		}
	}
	return errors.Join(broken...)
}

func keepsBytes(f folder) error {
	return errors.Join(
		f.createAndRead("empty", nil),
		f.createAndRead("text", []byte(" 'a' \\x00 é\r\n")),
		f.createAndRead("large", randomBytes(largeFile)),
	)
}

func reportsMissing(f folder) error {
	return errors.Join(f.expectMissing("a"), f.expectNames(), f.create("b", nil), f.expectMissing("a"))
}

func neverOverwrites(f folder) error {
	if err := f.create("a", []byte("first")); err != nil {
		return err
	}
	if err := f.second.Create(f.ctx, f.name, "a", []byte("second")); !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("the second Create returned %v, want fs.ErrExist", err)
	}
	return f.expectData("a", []byte("first"))
}

func hasOneWinner(f folder) error {
	for round := range 20 {
		name := fmt.Sprint(round)
		winners := make(chan byte, writers)
		err := concurrently(func(writer int) error {
			bucket := []store.Bucket{f.first, f.second}[writer%2]
			err := bucket.Create(f.ctx, f.name, name, []byte{byte(writer)})
			if errors.Is(err, fs.ErrExist) { // a loser must find the winner's file at once
				_, err = bucket.Read(f.ctx, f.name, name)
			} else if err == nil {
				winners <- byte(writer)
			}
			return err
		})
		if err != nil {
			return err
		}

		if len(winners) != 1 {
			return fmt.Errorf("%d of %d calls of Create succeeded", len(winners), writers)
		}
		if err := f.expectData(name, []byte{<-winners}); err != nil {
			return err
		}
	}
	return nil
}

func appearsWhole(f folder) error {
	data := randomBytes(largeFile)
	created := make(chan error, 1)
	go func() { created <- f.create("a", data) }()
	for len(created) == 0 {
		if err := f.expectData("a", data); !errors.Is(err, fs.ErrNotExist) {
			return errors.Join(err, <-created)
		}
		time.Sleep(time.Millisecond)
	}
	return <-created
}

func separatesFolders(f folder) error {
	longer := f
	longer.name += "0"
	return errors.Join(
		f.createAndRead("a", []byte("short")),
		longer.createAndRead("a", []byte("long")),
		longer.create("b", nil),
		f.expectNames("a"),
		f.delete("a"),
		longer.expectNames("a", "b"),
		longer.clear(),
	)
}

func listsAll(f folder) error {
	var names []string
	for i := range manyFiles {
		names = append(names, fmt.Sprintf("%016d", i))
	}
	if err := forEach(names, func(name string) error { return f.create(name, []byte(name)) }); err != nil {
		return err
	}
	return f.expectNames(names...)
}

func deletesOne(f folder) error {
	return errors.Join(
		f.create("name", []byte("old")),
		f.create("name-1", nil),
		f.delete("name"),
		f.expectMissing("name"),
		f.expectNames("name-1"),
		f.createAndRead("name", []byte("new")),
	)
}

func deletesMissing(f folder) error {
	return errors.Join(f.delete("a"), f.create("b", nil), f.delete("a"))
}

// isCurrent checks that a bucket's reads and listings show each create and delete at once. It reads and lists before each change, which
// fills any cache.
func isCurrent(f folder) error {
	for round := range byte(10) {
		err := errors.Join(f.expectMissing("a"), f.expectNames(), f.createAndRead("a", []byte{round}), f.expectNames("a"), f.delete("a"))
		if err != nil {
			return err
		}
	}
	return nil
}

// folder is the bucket folder in which one rule is tested. Its methods write through one instance of the bucket, and read through the
// other.
type folder struct {
	ctx           context.Context
	first, second store.Bucket
	name          string
}

func (f folder) create(name string, data []byte) error {
	return describe("Create", name, f.first.Create(f.ctx, f.name, name, data))
}

func (f folder) delete(name string) error {
	return describe("Delete", name, f.first.Delete(f.ctx, f.name, name))
}

func (f folder) createAndRead(name string, data []byte) error {
	if err := f.create(name, data); err != nil {
		return err
	}
	return f.expectData(name, data)
}

func (f folder) expectData(name string, want []byte) error {
	got, err := f.second.Read(f.ctx, f.name, name)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("got %d bytes that differ from the %d written", len(got), len(want))
	}
	return describe("Read", name, err)
}

func (f folder) expectMissing(name string) error {
	if _, err := f.second.Read(f.ctx, f.name, name); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the Read of the missing file %q returned %v, want fs.ErrNotExist", name, err)
	}
	return nil
}

// expectNames checks that the folder lists exactly the given names, which must be in ascending order.
func (f folder) expectNames(want ...string) error {
	got, err := f.second.List(f.ctx, f.name)
	got = slices.Sorted(slices.Values(got))
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("got %d names that start with %q, want %d that start with %q",
			len(got), got[:min(len(got), 3)], len(want), want[:min(len(want), 3)])
	}
	return describe("List", f.name, err)
}

func (f folder) clear() error {
	names, err := f.first.List(f.ctx, f.name)
	if err != nil {
		return describe("List", f.name, err)
	}
	return forEach(names, f.delete)
}

func describe(method, name string, err error) error {
	if err != nil {
		return fmt.Errorf("%s %q: %w", method, name, err)
	}
	return nil
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

func concurrently(call func(writer int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, writers)
	for writer := range writers {
		wg.Go(func() { errs[writer] = call(writer) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func forEach(names []string, call func(name string) error) error {
	return concurrently(func(writer int) (err error) {
		for i := writer; i < len(names) && err == nil; i += writers {
			err = call(names[i])
		}
		return err
	})
}
