package store

import "context"

// A Peeker is a [Bucket] that can create one file and read another in one call, so that a commit needs no second call.
//
// [Postgres] can do that, but lacks the method: a type that embeds Postgres would inherit it, and commits would bypass that type's
// own Create. A wrapper can implement Peeker by calling [CreateAndPeek].
type Peeker interface {
	// CreateAndPeek is Create. If it has created the file, it may return the content that the folder's file other had at some time
	// after the new file has taken its name. It returns nil if it cannot tell.
	CreateAndPeek(ctx context.Context, folder, name string, data []byte, other string) ([]byte, error)
}

// CreateAndPeek works like the method of a [Peeker], with any bucket. If other is empty, it only creates the file.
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
