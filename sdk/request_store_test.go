package sdk

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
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

func TestResponseLeavesOnlyAfterItsCommit(t *testing.T) {
	dir := &watchedDir{Dir: store.Dir(t.TempDir())}
	f := startRequests(t, dir, 1, appendBody)
	f.send(post("/", "")).expect("200 .")
	writing, proceed := make(chan struct{}), make(chan struct{})
	pause := func() { dir.onCreate.Store(nil); close(writing); <-proceed }
	dir.onCreate.Store(&pause)
	write, duplicate := f.queue(keyed("k", post("/", "a"))), f.queue(keyed("k", post("/", "a")))
	read, detached := f.queue(testRequest{line: "GET /"}), f.send(post("/deny-later", ""))
	<-writing
	if f.sync(); len(write.messages)+len(duplicate.messages)+len(read.messages)+len(detached.messages) > 0 {
		t.Error("a response has left before the commit")
	}
	close(proceed)
	write.expect("200 a.")
	duplicate.expect("200 a.")
	read.expect("200 a.")
	detached.expect("404")
	expectStored(t, string(dir.Dir), 2, "a")
	f.send(post("/", "b")).expect(closedWith(wire.CodeUndelivered)) // expectStored has fenced the backend
}

func TestWaitingRequestsShareACommitAndReadsNeedNone(t *testing.T) {
	dir := &watchedDir{Dir: store.Dir(t.TempDir())}
	handler, blocked, proceed := blocking(t)
	f := startRequests(t, dir, 1, handler)
	f.send(post("/block", ""))
	<-blocked
	var last *testResponse
	for range 100 {
		last = f.send(post("/", "a"))
	}
	f.sync()
	before := dir.creates.Load()
	close(proceed)
	last.expect("200 " + strings.Repeat("a", 100))
	after := dir.creates.Load()
	if after-before > 10 { // a slow machine may exceed maxCommitDelay
		t.Errorf("100 requests took %d commits", after-before)
	}
	f.send(keyed("k", testRequest{line: "GET /"})).expect("200")
	if dir.creates.Load() != after {
		t.Error("a GET has written to the store")
	}
}

func TestDuplicateKeyRunsNoHandler(t *testing.T) {
	dir := store.Dir(t.TempDir())
	f := startRequests(t, dir, 1, appendBody)
	add := keyed("k", post("/deny", "a"))
	first := f.send(add).expect("403 a.")
	f.send(keyed("later", post("/deny-later", "b"))).expect("404")

	f = startRequests(t, dir, 2, appendBody)
	add.flags = wire.RequestRepeated
	again := f.send(add).expect("403 a.")
	if want := string(first.head.Headers) + "Idempotent-Replayed: true\r\n"; string(again.head.Headers) != want {
		t.Errorf("the duplicate has the headers %q, want %q", again.head.Headers, want)
	}
	f.send(keyed("later", post("/deny-later", "b"))).expect("202 .")
	f.send(keyed("k", post("/deny", "x"))).expect("422")
	f.send(keyed("k", post("/", "a"))).expect("422")
	add.flags = wire.RequestServer
	f.send(add).expect("403 aba.")
	add.user = "bob"
	f.send(add).expect("403 abaa.")
	large := keyed("large", post("/", strings.Repeat("x", maxKeptResponse)))
	f.send(large).expect("200 abaax")
	f.send(large).expect("200 .")
}

func TestPanicDropsTheUncommittedRequests(t *testing.T) {
	dir := store.Dir(t.TempDir())
	handler, blocked, proceed := blocking(t)
	f := startRequests(t, dir, 1, handler)
	first := f.send(post("/block", "a"))
	<-blocked
	withKey, before := f.send(keyed("k", post("/", "b"))), f.send(post("/", "x"))
	failing, after := f.send(post("/panic", "!")), f.send(post("/", "c"))
	f.sync()
	close(proceed)
	first.expect("200 a.")
	withKey.expect("200 ab.")
	failing.expect("500")
	after.expect(closedWith(wire.CodeUnhandled))
	before.expect(closedWith(wire.CodeUndelivered))
	f.awaitLine(t, "released 2 1")
	f.epoch = 2
	f.send(keyed("k", post("/", "b"))).expect("200 ab.")
	expectStored(t, string(dir), 3, "ab")
}

func TestKeysHaveTheDocumentedHashes(t *testing.T) {
	text, err := os.ReadFile("../docs/internals/design/store.md")
	testenv.Check(t, err)
	for _, req := range []testRequest{
		keyed("k1", testRequest{line: "POST /add?n=1", user: "ann", body: "{}", headers: "Cookie: ignored\r\n"}),
		keyed("k2", testRequest{line: "PUT ", flags: wire.RequestAnonymous, headers: "Cookie: a=1\r\nAuthorization: Basic x\r\ncookie: b=2\r\n"}),
	} {
		q := &request{user: req.user, head: *req.head(), body: []byte(req.body)}
		q.room = &Room{stored: new(storedRoom)}
		entry, _ := q.keyEntry()
		if hashes := fmt.Sprintf("%x %x", entry.Key, entry.Fingerprint); !strings.Contains(string(text), hashes) ||
			!strings.Contains(string(text), fmt.Sprintf("%x 6b49d200", entry.Caller)) {
			t.Errorf("%s has the hashes %s and the caller %x", req.line, hashes, entry.Caller)
		}
	}
}

func TestKeysAndTheirResponsesAreBounded(t *testing.T) {
	var st storedRoom
	key := func(i int) [16]byte { return hashFields(fmt.Append(nil, i)) }
	for i := range maxKeys + 1 {
		st.addKey(store.Request{Key: key(i), Response: make([]byte, 1024)})
	}
	st.keys, st.newKeys = addKeys(nil, st.newKeys), nil
	oldestKept := maxKeys + 1 - maxKeptResponses/1024
	if st.findKey(key(0)) != nil || st.findKey(key(1)) == nil ||
		st.findKey(key(oldestKept-1)).Response != nil || st.findKey(key(oldestKept)).Response == nil {
		t.Error("the wrong keys or responses were dropped")
	}
}

func TestFencedBackendConfirmsNoWriteThatItsCopyAlreadyHas(t *testing.T) {
	dir := store.Dir(t.TempDir())
	set := func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) { r.Data = req.URL.Path }
	old := startRequests(t, dir, 1, set)
	old.send(post("/on", "")).expect("200")
	startRequests(t, dir, 2, set).send(post("/off", "")).expect("200")
	old.send(post("/on", "")).expect(closedWith(wire.CodeUndelivered))
}
