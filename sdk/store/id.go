package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// idFolder and idName locate the file store/id, which holds the store's ID as 8 hexadecimal digits and a newline.
const idFolder, idName = "store", "id"

// closedPrefix begins the text that 'trunkline store copy' puts in place of a store's ID to keep backends out. Check then fails with that
// text, whose rest tells the operator what to do.
const closedPrefix = "not for backends: "

var markName, markID = regexp.MustCompile(`^cluster-\d{10}$`), regexp.MustCompile(`^[0-9a-f]{8}\b`)

// Check verifies that a bucket can be read, written and listed and never overwrites a file, and returns its ID. The first check of a bucket
// creates a random ID. If the bucket has a method Prepare(context.Context) error, as [Postgres] does, Check calls that first. It also
// fails if the ID is damaged, or if 'trunkline store copy' has closed the store to backends.
func Check(ctx context.Context, bucket Bucket) (wire.StoreID, error) {
	id, err := readOrCreateID(ctx, bucket)
	if err != nil {
		return 0, fmt.Errorf("check the store %s: %w", describe(bucket), err)
	}
	return id, nil
}

// Checked wraps a bucket to declare that it has passed [Check]. [Open] then omits its own test that the bucket never overwrites, which is
// a second write to one file. That write can take a second on Cloudflare R2.
type Checked struct{ Bucket }

// A preparer is a Bucket with a Prepare method, which Check calls to set the bucket up before its first use.
type preparer interface{ Prepare(context.Context) error }

var _ preparer = Postgres{}

func readOrCreateID(ctx context.Context, bucket Bucket) (wire.StoreID, error) {
	if b, ok := bucket.(preparer); ok {
		if err := b.Prepare(ctx); err != nil {
			return 0, err
		}
	}

	data, err := bucket.Read(ctx, idFolder, idName)
	if errors.Is(err, fs.ErrNotExist) {
		err = createID(ctx, bucket)
		if err == nil || errors.Is(err, fs.ErrExist) { // another backend may have been faster
			data, err = bucket.Read(ctx, idFolder, idName)
		}
	}

	// Create the ID file a second time. That must fail with fs.ErrExist, which proves that the bucket is writable and never overwrites.
	// The content differs, because equal bytes could pass for a retry of the first Create.
	if err == nil {
		err = bucket.Create(ctx, idFolder, idName, fmt.Appendf(nil, "%s\n", data))
		if err == nil {
			return 0, errOverwrites
		}
	}
	if !errors.Is(err, fs.ErrExist) {
		return 0, addAccessHint(err)
	}
	if _, err := bucket.List(ctx, idFolder); err != nil {
		return 0, addAccessHint(err)
	}

	if strings.HasPrefix(string(data), closedPrefix) {
		return 0, fmt.Errorf("it is %.200s", strings.TrimSpace(string(data)))
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(data)), 16, 32)
	if err != nil || id == 0 {
		return 0, errors.New("the file store/id is damaged; delete it, and start the backend again")
	}
	return wire.StoreID(id), nil
}

// createID writes the file store/id. If a cleanup has deleted only that file, the newest file store/cluster-* still begins with the ID.
func createID(ctx context.Context, bucket Bucket) error {
	files, _ := bucket.List(ctx, idFolder) // Create has the better error for an unusable store
	id := fmt.Sprintf("%08x", 1+rand.Uint32N(math.MaxUint32))
	if marks := slices.DeleteFunc(files, func(name string) bool { return !markName.MatchString(name) }); len(marks) > 0 {
		mark, err := bucket.Read(ctx, idFolder, slices.Max(marks))
		if err != nil {
			return err
		}
		id = cmp.Or(markID.FindString(string(mark)), id)
	}
	return bucket.Create(ctx, idFolder, idName, []byte(id+"\n"))
}

func addAccessHint(err error) error {
	if errors.Is(err, ErrNoConditionalWrites) {
		return err
	}
	return fmt.Errorf("%w; make sure that the directory or bucket exists, and that this process may read, write and list it", err)
}

// describe names a bucket for error messages, without credentials: by its quoted path, its URL or table with the prefix, or else its type.
func describe(bucket Bucket) string {
	switch b := bucket.(type) {
	case Dir:
		return strconv.Quote(string(b))
	case S3:
		return strconv.Quote(strings.TrimSuffix(b.URL, "/") + "/" + b.Prefix)
	case Postgres:
		return strconv.Quote(b.table() + "/" + b.Prefix)
	case interface{ Unwrap() Bucket }:
		return describe(b.Unwrap())
	}
	return fmt.Sprintf("of type %T", bucket)
}
