package store

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var sample = State{
	Content: []byte("content"),
	Handled: []Message{{"Zoë", wire.ClientID{1}, 7}},
	Failed:  []Message{{"b", wire.ClientID{2}, 9}},
}

// testRoom is the room that open opens.
const testRoom wire.RoomID = math.MaxUint64

func open(t *testing.T, bucket Bucket, epoch wire.Epoch) (*Writer, State) {
	t.Helper()
	w, state, err := Open(t.Context(), bucket, testRoom, epoch)
	testenv.Check(t, err)
	return w, state
}

// filesOf returns the files of testRoom by name.
func filesOf(t *testing.T, bucket Bucket) map[string]string {
	t.Helper()
	names, err := bucket.List(t.Context(), folderName(testRoom))
	testenv.Check(t, err)

	files := map[string]string{}
	for _, name := range names {
		data, err := bucket.Read(t.Context(), folderName(testRoom), name)
		testenv.Check(t, err)
		files[name] = string(data)
	}
	return files
}

// overwrite writes a file of testRoom, even if it exists.
func overwrite(t *testing.T, bucket Bucket, name string, data []byte) {
	t.Helper()
	testenv.Check(t, overwriting{bucket}.Create(t.Context(), folderName(testRoom), name, data))
}

func TestRecordHasGoldenBytes(t *testing.T) {
	const want = "54525331" + "02" + "0000000000000005" + "0000000000000003" +
		"00000001" + "01000000000000000000000000000000" + "0000000000000007" + "0004" + "5a6fc3ab" +
		"00000001" + "02000000000000000000000000000000" + "0000000000000009" + "0001" + "62" + "636f6e74656e74"
	body, _ := hex.DecodeString(want)
	if got := (record{kind: kindState, epoch: 5, previous: 3, state: sample}).encode(); hex.EncodeToString(got) != fmt.Sprintf("%s%x", want, sha256.Sum256(body)) {
		t.Errorf("got %x", got)
	}
}

func FuzzRecord(f *testing.F) {
	seed := record{kind: kindState, epoch: 5, previous: 3, state: sample}.encode()
	f.Add(seed[:len(seed)-sha256.Size])
	keyed := documentedRecord(f)
	f.Add(keyed[:len(keyed)-sha256.Size])
	withPosts := goldenRecords["state"].encode()
	f.Add(withPosts[:len(withPosts)-sha256.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		sum := sha256.Sum256(body)
		data := string(body) + string(sum[:])
		if r, err := decodeRecord([]byte(data)); err == nil && r.delta.base == 0 && string(r.encode()) != data {
			t.Errorf("the record %x changed", data)
		}
	})
}

// Rule 25.12: A backend rejects a damaged record, and a server that ignores `If-None-Match`.
func TestDamagedRecordIsNeverLoaded(t *testing.T) {
	bucket := new(membucket.Bucket)
	w, _ := open(t, bucket, 1)
	testenv.Check(t, w.Commit(t.Context(), sample))
	data := []byte(filesOf(t, bucket)[recordName(2)])
	for i := range data {
		data[i] ^= 1
		overwrite(t, bucket, recordName(2), data)
		if _, _, err := Open(t.Context(), bucket, testRoom, 2); err == nil || !strings.Contains(err.Error(), "damaged") {
			t.Fatalf("byte %d: got %v", i, err)
		}
		data[i] ^= 1
	}
}

// Proves rule 25.11.
func TestOnlyOneSealAndTwoStatesRemain(t *testing.T) {
	bucket := new(membucket.Bucket)
	for epoch, commits := range []int{5, 0, 0, 1, 0, 5} {
		w, _ := open(t, bucket, wire.Epoch(epoch))
		for range commits {
			testenv.Check(t, w.Commit(t.Context(), sample))
		}
		if got, want := len(filesOf(t, bucket)), 3+min(commits, 1); got != want { // with the marker
			t.Errorf("epoch %d: the bucket has %d files, want %d", epoch, got, want)
		}
	}
}

func TestOversizedStateLeavesTheWriterUsable(t *testing.T) {
	w, _ := open(t, new(membucket.Bucket), 1)
	if w.Commit(t.Context(), State{Content: make([]byte, maxRecord)}) == nil {
		t.Error("the commit succeeded")
	}
	testenv.Check(t, w.Commit(t.Context(), sample))
}

// losingResponses reports an error after each write while lose is set.
type losingResponses struct {
	Bucket
	lose *bool
}

func (l losingResponses) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := l.Bucket.Create(ctx, folder, name, data); err != nil || !*l.lose {
		return err
	}
	return context.DeadlineExceeded
}

func TestWriterContinuesAfterALostResponse(t *testing.T) {
	bucket := losingResponses{new(membucket.Bucket), new(false)}
	w, _ := open(t, bucket, 1)
	*bucket.lose = true
	if w.Commit(t.Context(), State{Content: []byte("first")}) == nil {
		t.Fatal("the commit succeeded")
	}
	*bucket.lose = false
	testenv.Check(t, w.Commit(t.Context(), State{Content: []byte("second")}))
	if _, state := open(t, bucket, 2); string(state.Content) != "second" {
		t.Errorf("the store has %q", state.Content)
	}
}

type overwriting struct{ Bucket }

func (o overwriting) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := o.Delete(ctx, folder, name); err != nil {
		return err
	}
	return o.Bucket.Create(ctx, folder, name, data)
}

// Proves rule 25.12.
func TestBucketThatOverwritesIsRejected(t *testing.T) {
	if _, _, err := Open(t.Context(), overwriting{new(membucket.Bucket)}, 1, 1); !errors.Is(err, errOverwrites) {
		t.Errorf("got %v", err)
	}
}

func TestMissingDirectoryIsAnError(t *testing.T) {
	if _, _, err := Open(t.Context(), Dir(filepath.Join(t.TempDir(), "unmounted")), 1, 1); err == nil {
		t.Error("Open succeeded")
	}
}

// RunJavaScript runs a module in Node.
func RunJavaScript(t *testing.T, script string) {
	testenv.NeedTools(t, "node")
	node := exec.Command("node", "--input-type=module")
	node.Stdin = strings.NewReader(script)
	if out, err := node.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// moveThroughJavaScript moves a room from Go to JavaScript and back. jsBucket is an expression for the same bucket.
func moveThroughJavaScript(t *testing.T, bucket Bucket, jsBucket string) {
	const epoch = 1<<63 + 1
	first, _ := open(t, bucket, epoch)
	for range 3 {
		testenv.Check(t, first.Commit(t.Context(), sample))
	}
	id, err := Check(t.Context(), bucket)
	testenv.Check(t, err)
	script := fmt.Sprintf(`
		import assert from "node:assert/strict";
		import { FencedError, directoryBucket, openStore, s3Bucket } from "../js/backend/backend.js";
		import { checkStore } from "../js/backend/store/store.js";
		const bucket = %s, room = (2n ** 64n - 1n).toString(36), epoch = 2n ** 63n + 1n;
		assert.equal(await checkStore(bucket), %d);
		await assert.rejects(openStore(bucket, room, epoch - 1n), FencedError);
		const stale = await openStore(bucket, room, epoch), { writer, state } = await openStore(bucket, room, epoch + 1n);
		assert.deepEqual(state.handled, [{ client: "01".padEnd(32, "0") + "Zoë", seq: 7 }]);
		for (let i = 0; i < 3; i++) await writer.commit({ ...state, name: "Café", content: Buffer.from(state.content + " from JS") });
		await assert.rejects(stale.writer.commit({}), FencedError);`, jsBucket, id)
	RunJavaScript(t, script)
	if err := first.Commit(t.Context(), sample); !errors.Is(err, ErrFenced) {
		t.Errorf("the stale commit returned %v", err)
	}
	want := sample
	want.Content, want.Name = []byte("content from JS"), "Café"
	if _, got := open(t, bucket, epoch+2); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

// Rule 14.5: Go and JavaScript read each other's files.
func TestRoomMovesBetweenGoAndJavaScript(t *testing.T) {
	dir := t.TempDir()
	moveThroughJavaScript(t, Dir(dir), fmt.Sprintf("directoryBucket(%q)", dir))
}

// The values are the example "GET Object" of the Amazon S3 API reference.
func TestSignatureMatchesTheExampleOfAWS(t *testing.T) {
	req, err := http.NewRequest(http.MethodGet, "https://examplebucket.s3.amazonaws.com/test.txt", nil)
	testenv.Check(t, err)
	req.Header.Set("Range", "bytes=0-9")
	Credentials{AccessKey: "example", SecretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}.sign(req, "us-east-1", nil, time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC))
	const want = "AWS4-HMAC-SHA256 Credential=example/20130524/us-east-1/s3/aws4_request,SignedHeaders=host;range;x-amz-content-sha256;x-amz-date," +
		"Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"
	if got := req.Header.Get("Authorization"); got != want {
		t.Errorf("got %s", got)
	}
}

// MinIO closes the connection after a rejected PUT, while the client may already send its next request.
func TestS3RetriesIfTheServerClosesAUsedConnection(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if requests.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
	}))
	defer server.Close()
	for _, name := range []string{"first", "second"} {
		testenv.Check(t, S3{URL: server.URL}.Create(t.Context(), "room-1", name, []byte("data")))
	}
}
