package store

import "context"

// A Peeker is a [Bucket] that can create one file and read another in one call, so that a commit needs no second call.
//
// [Postgres] can do that, but lacks the method: a type that embeds Postgres would inherit it, and commits would bypass that type's
// own Create. A wrapper can implement Peeker by calling [CreateAndPeek].
type Peeker interface {
	// CreateAndPeek creates a file as Create does. If that succeeds, it may also return the content that the file named other, in the same
	// folder, had at some time after the new file has taken its name. It returns nil if it cannot tell.
	CreateAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error)
}

// CreateAndPeek creates a file in any bucket. If the bucket is a [Peeker] or [Postgres], it may also return the content of the file named
// other in the same folder. With any other bucket, or if other is empty, it only creates the file and returns no content.
func CreateAndPeek(ctx context.Context, bucket Bucket, folder, name string, data []byte, other string) ([]byte, error) {
	if other == "" {
		return nil, bucket.Create(ctx, folder, name, data)
	}
	switch b := bucket.(type) {
	case Checked:
		return CreateAndPeek(ctx, b.Bucket, folder, name, data, other)
	case Postgres:
		return b.createAndPeek(ctx, folder, name, data, other)
	case *Postgres:
		return b.createAndPeek(ctx, folder, name, data, other)
	case Peeker:
		return b.CreateAndPeek(ctx, folder, name, data, other)
	}
	return nil, bucket.Create(ctx, folder, name, data)
}
