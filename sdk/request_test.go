package sdk

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// appendBody adds the body to the room's content, and answers with the content. For the path /deny-later, a detached
// handler answers 404 instead.
func appendBody(r *Room, w http.ResponseWriter, req *http.Request, _ Caller) {
	body, _ := io.ReadAll(req.Body)
	r.Data = r.Data.(string) + string(body)
	if req.URL.Path == "/deny-later" {
		Detach(req, http.NotFoundHandler())
		return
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

func TestRoomIsReleasedAfterARequestWithoutAHandler(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startRequests(t, nil, 1, nil)
		f.send(post("/", "")).expect("501")
		f.awaitLine(t, "released 2 1")
	})
}

func TestHungRoomKeepsFewRequestsAndSkipsAbandonedOnes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
		queued := len(r.worker.inbox.events)
		r.mu.Unlock()
		if queued > 4*maxWaitingRequests {
			t.Errorf("the inbox has %d events", queued)
		}
		close(proceed)
		for _, resp := range waiting {
			resp.expect("200 .")
		}
	})
}

func TestPlannedEndFinishesWritesAndEndsStreams(t *testing.T) {
	for name, end := range map[string]func(*requestFixture){
		"move":     func(f *requestFixture) { f.tun.Downlink(2, 1).SaveRoom(); f.tun.Flush() },
		"shutdown": func(f *requestFixture) { go f.stop() },
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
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
		})
	}
}

func TestShutdownReturnsTheRequestsThatHaveNotBegun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
	})
}

func TestDetachedHandlerCanFail(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
	})
}

// Rule 25.8: A room that has only rejected anonymous callers is released, and gets no folder.
func TestRoomWhoseDetachedHandlerRejectsAStrangerIsReleased(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		f := startRequests(t, nil, 1, appendBody)
		f.send(keyed("k", testRequest{line: "POST /deny-later", flags: wire.RequestAnonymous, body: "a"})).expect("404")
		f.awaitLine(t, "released 2 1")
	})
}

func TestIdleRoomIsReleasedOnlyWithAStore(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, bucket := range []store.Bucket{nil, store.Dir(t.TempDir())} {
			f := startRequests(t, bucket, 1, appendBody)
			f.send(post("/", "a")).expect("200 a.")
			r := f.backend.findRoom(2, 1)
			staysAfter := func(idle time.Duration) bool {
				testenv.Check(t, r.Do(func() {
					r.mu.Lock()
					defer r.mu.Unlock()
					if r.expiry.lastUsed = time.Now().Add(-idle); r.stored != nil {
						r.stored.WrittenAt = r.expiry.lastUsed
					}
					r.worker.postLocked(event{kind: evUnused})
				}))
				return r.Do(func() {}) == nil
			}
			if !staysAfter(idleRelease/2) || staysAfter(idleRelease) != (bucket == nil) {
				t.Errorf("wrong release with the store %v", bucket)
			}
		}
	})
}
