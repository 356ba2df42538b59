//go:build e2e

package store_test

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/sdk/store/buckettest"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// The test runs both SDKs against MinIO, or against the bucket at TRUNKLINE_S3_URL with the credentials in the standard
// variables. It leaves some files in that bucket.
func TestRealS3Server(t *testing.T) {
	bucket := store.RealS3(t)
	jsBucket := fmt.Sprintf("s3Bucket({ url: %q, prefix: %q })", bucket.URL, bucket.Prefix)
	testenv.Check(t, buckettest.TestBucket(t.Context(), bucket, bucket))
	store.RunJavaScript(t, fmt.Sprintf(`
		import { s3Bucket } from "../js/backend/backend.js";
		import { testBucket } from "../js/backend/testing.js";
		await testBucket(%s, %[1]s);`, jsBucket))
	store.ShareRooms(t, bucket, jsBucket)

	bucket.Prefix += "-inspected"
	store.InspectWithBothSDKs(t, bucket, fmt.Sprintf("s3Bucket({ url: %q, prefix: %q })", bucket.URL, bucket.Prefix))
}
