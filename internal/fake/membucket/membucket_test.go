package membucket

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store/buckettest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestKeepsTheRulesOfABucket(t *testing.T) {
	bucket := new(Bucket)
	testenv.Check(t, buckettest.TestBucket(t.Context(), bucket, bucket))
}

func TestCloneSharesNoLaterChange(t *testing.T) {
	original := new(Bucket)
	testenv.Check(t, original.Create(t.Context(), "room", "old", nil))
	clone := original.Clone()
	testenv.Check(t, original.Delete(t.Context(), "room", "old"))
	testenv.Check(t, original.Create(t.Context(), "room", "new", nil))

	if names, _ := clone.List(t.Context(), "room"); !slices.Equal(names, []string{"old"}) {
		t.Errorf("the clone has the files %q, want only old", names)
	}
}
