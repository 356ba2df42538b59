package store_test

import (
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/sdk/store/buckettest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestS3KeepsTheRules(t *testing.T) {
	bucket := store.NewFakeS3()
	testenv.Check(t, buckettest.TestBucket(t.Context(), bucket, bucket))
}
