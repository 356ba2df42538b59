//go:build e2e

package store

import (
	"crypto/rand"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// The exported functions serve package store_test, which alone can import buckettest.

// RealS3 returns an empty prefix of the bucket at TRUNKLINE_S3_URL, or else of a new MinIO server.
func RealS3(t *testing.T) S3 {
	bucket := S3{URL: os.Getenv("TRUNKLINE_S3_URL"), Prefix: "test é+(1)/" + rand.Text()}
	if bucket.URL == "" {
		bucket.URL = startMinIO(t)
	}
	return bucket
}

// ShareRooms moves a room between the SDKs, and lets backends race. jsBucket is an expression for the same bucket.
func ShareRooms(t *testing.T, bucket Bucket, jsBucket string) {
	// These names sort before all records, so the records are on the second page of a listing.
	for i := range 1000 {
		testenv.Check(t, bucket.Create(t.Context(), "room-"+wire.RoomID(math.MaxUint64).String(), fmt.Sprint("-", i), nil))
	}
	moveThroughJavaScript(t, bucket, jsBucket)
	handOver(t, 50, func() Bucket { return bucket })
}

// startMinIO returns the URL of an empty bucket on a new server, and puts its credentials in the standard variables.
func startMinIO(t *testing.T) string {
	testenv.NeedTools(t, "minio")
	user, password := rand.Text(), rand.Text()
	t.Setenv("AWS_ACCESS_KEY_ID", user)
	t.Setenv("AWS_SECRET_ACCESS_KEY", password)
	t.Setenv("AWS_SESSION_TOKEN", "")
	free := testnet.Listen(t)
	address := free.Addr().String()
	testenv.Check(t, free.Close())

	minio := exec.CommandContext(t.Context(), "minio", "server", "--quiet", "--address", address, t.TempDir())
	// Without MINIO_UPDATE=off, the server asks its maker for new releases.
	minio.Env = []string{
		"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + user, "MINIO_ROOT_PASSWORD=" + password, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
	}
	minio.Stdout, minio.Stderr = t.Output(), t.Output()
	testenv.Check(t, minio.Start())
	t.Cleanup(func() { _ = minio.Wait() })

	bucket := S3{URL: "http://" + address + "/games"}
	testenv.WaitFor(t, "MinIO to create the bucket", func() bool {
		create := s3Request{bucket: bucket, method: http.MethodPut}
		_, err := create.run(t.Context())
		return err == nil
	})
	return bucket.URL
}
