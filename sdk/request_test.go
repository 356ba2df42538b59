package sdk

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/lease"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// appendBody adds the body to the room's content, and answers with the content. The path selects what else happens.
func appendBody(r *Room, w http.ResponseWriter, req *http.Request, _ Caller) {
	body, _ := io.ReadAll(req.Body)
	r.Data = r.Data.(string) + string(body)
	switch req.URL.Path {
	case "/panic":
		panic("bad request")
	case "/deny":
		w.WriteHeader(http.StatusForbidden)
	case "/deny-later":
		Detach(req, http.NotFoundHandler())
		return
	case "/release":
		_ = r.Release()
	}
	fmt.Fprint(w, r.Data)
}

// blocking runs appendBody. The path /block first reports its request, and waits for the end of proceed.
func blocking(t *testing.T) (handler requestHandler, blocked chan *http.Request, proceed chan struct{}) {
	blocked, proceed = make(chan *http.Request, 1), make(chan struct{})
	return func(r *Room, w http.ResponseWriter, req *http.Request, c Caller) {
		if req.URL.Path == "/block" {
			blocked <- req
			select {
			case <-proceed:
			case <-t.Context().Done():
			}
		}
		appendBody(r, w, req, c)
	}, blocked, proceed
}

func post(path, body string) testRequest {
	return testRequest{line: "POST " + path, user: "ann", body: body}
}

func TestBackendAnswersWhatItCannotHandle(t *testing.T) {
	f := startRequests(t, nil, 1, nil)
	f.send(post("/", "")).expect("501")
	f.awaitLine(t, "released 2 1")
	f = startRequests(t, nil, 1, appendBody)
	f.send(testRequest{line: "POST /", flags: wire.RequestRepeated, body: "a"}).expect("502")
	f.send(post("/panic", "b")).expect("500")
	f.send(post("/", "c")).expect("200 bc.")
}

func TestHungRoomKeepsFewRequestsAndSkipsAbandonedOnes(t *testing.T) {
	t.Parallel()
	handler, blocked, proceed := blocking(t)
	f := startRequests(t, nil, 1, handler)
	first := f.send(post("/block", ""))
	req := <-blocked
	first.leave()
	<-req.Context().Done()
	for range 8 * maxWaitingRequests {
		f.queue(post("/", "x")).leave()
	}
	waiting := make([]*testResponse, maxWaitingRequests)
	for i := range waiting {
		waiting[i] = f.queue(post("/", ""))
	}
	f.send(post("/", "x")).expect("503")
	f.send(testRequest{line: "GET /", headers: "Accept: text/event-stream\r\n"}).expect(closedWith(wire.CodeTryLater))
	r := f.backend.findRoom(2, 1)
	r.mu.Lock()
	queued := len(r.inbox.events)
	r.mu.Unlock()
	if queued > 4*maxWaitingRequests {
		t.Errorf("the inbox has %d events", queued)
	}
	close(proceed)
	for _, resp := range waiting {
		resp.expect("200 .")
	}
}

func TestReleaseInAHandlerFollowsItsResponse(t *testing.T) {
	handler, _, proceed := blocking(t)
	f := startRequests(t, nil, 1, handler)
	f.send(post("/block", ""))
	first, second := f.send(post("/release", "a")), f.send(post("/", "b"))
	f.sync()
	close(proceed)
	f.awaitLine(t, "released 2 1")
	if len(first.messages) == 0 {
		t.Error("the release has overtaken the response")
	}
	first.expect("200 a.")
	second.expect(closedWith(wire.CodeUnhandled))
}

func TestPlannedEndFinishesWritesAndEndsStreams(t *testing.T) {
	for name, end := range map[string]func(*requestFixture){
		"move":     func(f *requestFixture) { f.tun.Downlink(2, 1).SaveRoom(); f.tun.Flush() },
		"shutdown": func(f *requestFixture) { go f.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			started, streamEnded := make(chan struct{}, 3), make(chan struct{})
			f := startRequests(t, nil, 1, func(_ *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
				detachFunc(req, func(w http.ResponseWriter, req *http.Request) {
					if req.URL.Path == "/events" {
						defer close(streamEnded)
						w.Header().Set("Content-Type", "text/event-stream")
						w.(http.Flusher).Flush()
					}
					if started <- struct{}{}; req.Method == http.MethodGet {
						<-req.Context().Done()
					} else {
						<-streamEnded
						fmt.Fprint(w, "done")
					}
				})
			})
			stream, poll, write := f.send(testRequest{line: "GET /events"}), f.send(testRequest{line: "GET /"}), f.send(post("/", ""))
			for range 3 {
				<-started
			}
			end(f)
			write.expect("200 done.")
			stream.expect(closedWith(wire.CodeUndelivered))
			poll.expect(closedWith(wire.CodeUndelivered))
		})
	}
}

func TestShutdownReturnsTheRequestsThatHaveNotBegun(t *testing.T) {
	handler, blocked, proceed := blocking(t)
	f := startRequests(t, store.Dir(t.TempDir()), 1, handler)
	running, waiting := f.queue(post("/block", "a")), f.send(post("/", "b"))
	<-blocked
	go f.stop()
	f.awaitLine(t, "leaving")
	f.send(post("/", "c")).expect(closedWith(wire.CodeUnhandled))
	close(proceed)
	running.expect("200 a.")
	waiting.expect(closedWith(wire.CodeUnhandled))
}

func TestBrokenTunnelCancelsRequests(t *testing.T) {
	handler, blocked, _ := blocking(t)
	f := startRequests(t, nil, 1, handler)
	f.send(post("/block", ""))
	req := <-blocked
	f.tun.resetConn()
	testenv.Receive(t, req.Context().Done(), "the context has not ended")
}

func TestRequestWaitsForTheLease(t *testing.T) {
	handler, blocked, _ := blocking(t)
	f := startRequests(t, nil, 1, handler)
	f.send(post("/", "a")).expect("200 a.")
	f.backend.lease.End() // the fake node grants no new one
	f.send(post("/block", ""))
	if f.sync(); len(blocked) > 0 {
		t.Error("a handler ran without a lease")
	}
	f.backend.lease.Extend(lease.Now(), lease.Forever)
	<-blocked
}

func TestDetachedHandlerCanFail(t *testing.T) {
	f := startRequests(t, store.Dir(t.TempDir()), 1, func(_ *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
		detachFunc(req, func(w http.ResponseWriter, req *http.Request) {
			if req.URL.RawQuery == "flush" {
				w.(http.Flusher).Flush()
			}
			if req.URL.Path == "/unhandled" {
				panic(ErrUnhandled)
			}
			panic("bad stream")
		})
	})
	f.send(post("/", "")).expect("500")
	f.send(post("/?flush", "")).expect(closedWith(wire.CodeInternal))
	f.send(post("/unhandled", "")).expect(closedWith(wire.CodeUnhandled))
	f.send(post("/unhandled?flush", "")).expect(closedWith(wire.CodeInternal))
}

func TestRoomThatRejectsStrangersIsReleasedAndNotStored(t *testing.T) {
	stranger := func(path string) testRequest {
		return testRequest{line: "POST " + path, flags: wire.RequestAnonymous, headers: "Idempotency-Key: k\r\n", body: "a"}
	}
	dir := t.TempDir()
	f := startRequests(t, store.Dir(dir), 1, appendBody)
	f.send(stranger("/deny")).expect("403")
	f.awaitLine(t, "released 2 1")
	f.epoch = 2
	join := wire.JoinBody{Transport: []byte(wire.AgentTransport), Request: stranger("/").head().Append(nil)}
	f.tun.Downlink(2, 2).Open(&tunnel.Session{Channel: 100, Next: 1, Join: join.Append(nil)})
	f.tun.Flush()
	f.awaitLine(t, "released 2 2")
	testenv.Check(t, f.stop())
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 || files[0].Name() != "store" {
		t.Errorf("the store has %v (error %v)", files, err)
	}

	f = startRequests(t, nil, 1, appendBody)
	f.send(stranger("/deny-later")).expect("404")
	f.awaitLine(t, "released 2 1")
	f.epoch = 2
	f.send(stranger("/")).expect("200 a.")
	f.send(stranger("/deny")).expect("403 aa.")
	f.send(stranger("/")).expect("200 aaa.")
}

func TestIdleRoomIsReleasedOnlyWithAStore(t *testing.T) {
	for _, bucket := range []store.Bucket{nil, store.Dir(t.TempDir())} {
		f := startRequests(t, bucket, 1, appendBody)
		f.send(post("/", "a")).expect("200 a.")
		r := f.backend.findRoom(2, 1)
		staysAfter := func(idle time.Duration) bool {
			testenv.Check(t, r.Do(func() {
				r.mu.Lock()
				defer r.mu.Unlock()
				if r.use.lastUsed = time.Now().Add(-idle); r.stored != nil {
					r.stored.writtenAt = r.use.lastUsed
				}
				r.postLocked(event{kind: evUnused})
			}))
			return r.Do(func() {}) == nil
		}
		if !staysAfter(idleRelease/2) || staysAfter(idleRelease) != (bucket == nil) {
			t.Errorf("wrong release with the store %v", bucket)
		}
	}
}
