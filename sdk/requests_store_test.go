package sdk

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// watchedDir counts the attempts to create a file. If onCreate is set, it runs first.
type watchedDir struct {
	store.Dir
	creates  atomic.Int64
	onCreate atomic.Pointer[func()]
}

func (d *watchedDir) Create(ctx context.Context, folder, name string, data []byte) error {
	if isMarker(name) {
		return d.Dir.Create(ctx, folder, name, data)
	}
	d.creates.Add(1)
	if f := d.onCreate.Load(); f != nil {
		(*f)()
	}
	return d.Dir.Create(ctx, folder, name, data)
}

func keyed(key string, req testRequest) testRequest {
	req.headers += "Idempotency-Key: " + key + "\r\n"
	return req
}

// Proves rule 32.1.
func TestDetachedResponseWaitsForTheCommitOfEarlierChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := &watchedDir{Dir: store.Dir(t.TempDir())}
		f := startRequests(t, dir, 1, appendBody)
		f.send(post("/", "")).expect("200 .")
		writing, proceed := make(chan struct{}), make(chan struct{})
		pause := func() { dir.onCreate.Store(nil); close(writing); <-proceed }
		dir.onCreate.Store(&pause)
		f.queue(post("/", "a"))
		detached := f.send(post("/deny-later", ""))
		<-writing
		synctest.Wait()
		if len(detached.messages) > 0 {
			t.Error("the response has left before the commit")
		}
		close(proceed)
		detached.expect("404")
	})
}

// Proves rule 32.1.
func TestWaitingRequestsShareACommitAndReadsNeedNone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := &watchedDir{Dir: store.Dir(t.TempDir())}
		handler, blocked, proceed := blocking(t)
		f := startRequests(t, dir, 1, handler)
		f.send(post("/block", ""))
		<-blocked
		var last *testResponse
		for range 100 {
			last = f.send(post("/", "a"))
		}
		synctest.Wait()
		before := dir.creates.Load()
		close(proceed)
		last.expect("200 " + strings.Repeat("a", 100))
		after := dir.creates.Load()
		if after-before > 10 {
			t.Errorf("100 requests took %d commits", after-before)
		}
		f.send(keyed("k", testRequest{line: "GET /"})).expect("200")
		if dir.creates.Load() != after {
			t.Error("a GET has written to the store")
		}
	})
}

func TestDuplicateOfADetachedRequestGets202FromTheNextBackend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := store.Dir(t.TempDir())
		req := keyed("k", post("/deny-later", "a"))
		startRequests(t, dir, 1, appendBody).send(req).expect("404")
		f := startRequests(t, dir, 2, appendBody)
		f.send(req).expect("202 .")
		f.send(testRequest{line: "GET /"}).expect("200 a.")
	})
}

func TestKeysHaveTheDocumentedHashes(t *testing.T) {
	text, err := os.ReadFile("store/testdata/golden.md")
	testenv.Check(t, err)
	for _, req := range []testRequest{
		keyed("k1", testRequest{line: "POST /add?n=1", user: "ann", body: "{}", headers: "Cookie: ignored\r\n"}),
		keyed("k2", testRequest{line: "PUT ", flags: wire.RequestAnonymous, headers: "Cookie: a=1\r\nAuthorization: Basic x\r\ncookie: b=2\r\n"}),
	} {
		q := &request{user: req.user, head: *req.head(), body: []byte(req.body)}
		q.room = &Room{roomEnv: roomEnv{stored: new(commit.Committer)}}
		entry, _ := q.keyEntry()
		if hashes := fmt.Sprintf("%x %x", entry.Key, entry.Fingerprint); !strings.Contains(string(text), hashes) ||
			!strings.Contains(string(text), fmt.Sprintf("%x 6b49d200", entry.Caller)) {
			t.Errorf("%s has the hashes %s and the caller %x", req.line, hashes, entry.Caller)
		}
	}
}
