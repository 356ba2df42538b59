package commit

import (
	"context"
	"sync"
)

// openingBucket is the store.Bucket with which a room is opened. It saves two round trips to a distant store: it checks the store's ID
// during a listing, and can answer a listing from memory. It is not safe for concurrent use.
type openingBucket struct {
	*cleaner
	// confirm, unless it is nil, checks the store's ID concurrently with each listing.
	confirm func() error
	// repeatsListing makes the next List return the previous listing, or an empty one if there was none, without asking the store. That is
	// safe for the first listing of store.Open, which may be of any age anyway, because a backend can pause after it.
	repeatsListing bool
	listing        []string
}

func (b *openingBucket) List(ctx context.Context, folder string) (_ []string, err error) {
	if b.repeatsListing {
		b.repeatsListing = false
		return b.listing, nil
	}

	var confirming sync.WaitGroup
	var unconfirmed error
	if b.confirm != nil {
		confirming.Go(func() { unconfirmed = b.confirm() })
	}
	b.listing, err = b.cleaner.List(ctx, folder)
	confirming.Wait()

	if unconfirmed != nil {
		return nil, unconfirmed
	}
	return b.listing, err
}
