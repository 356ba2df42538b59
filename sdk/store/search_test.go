package store

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/wire"
)

// searchedBucket takes a second for each listing of a folder and each read. It cannot list the folder named broken.
type searchedBucket struct {
	Bucket
	folders []string
	broken  string
}

func (b searchedBucket) Folders(context.Context) ([]string, error) { return b.folders, nil }

func (b searchedBucket) List(ctx context.Context, folder string) ([]string, error) {
	time.Sleep(time.Second)
	if folder == b.broken {
		return nil, errors.New("the disk is broken")
	}
	return b.Bucket.List(ctx, folder)
}

func (b searchedBucket) Read(ctx context.Context, folder, name string) ([]byte, error) {
	time.Sleep(time.Second)
	return b.Bucket.Read(ctx, folder, name)
}

func TestSearchForANameSharesRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := searchedBucket{Bucket: new(membucket.Bucket)}
		for id := range wire.RoomID(50) {
			commitRoom(t, bucket.Bucket, id, 1, State{Name: fmt.Sprintf("Room %d", uint64(id)), Content: []byte("{}")})
			bucket.folders = append(bucket.folders, folderName(id))
		}

		for _, want := range []wire.RoomID{0, 17, 49} {
			start := time.Now()
			got, err := findByName(t.Context(), bucket, fmt.Sprintf("Room %d", uint64(want)))
			if trips := time.Since(start) / time.Second; got != want || err != nil || trips != 8 {
				t.Errorf("got room %v (error %v) after %d round trips, want room %v after 8", got, err, trips, want)
			}
		}

		bucket.broken = folderName(40) // it could have the same name
		_, err := findByName(t.Context(), bucket, "Room 0")
		expectError(t, err, "the disk is broken")
	})
}
