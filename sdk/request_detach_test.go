package sdk

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// Rule 32.1: A response leaves only after the commit of its request. Waiting requests share a commit, and a read needs none.
func TestDetachedResponseLeavesAfterTheCommitOfItsDo(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := store.Dir(t.TempDir())
		f := startRequests(t, dir, 1, func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			detachFunc(req, func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, r.Do(func() { r.Data = r.Data.(string) + "a" }))
			})
		})
		f.send(post("/", "")).expect("200 <nil>.")
		expectStored(t, string(dir), 2, "a")
		f.send(post("/", "")).expect(closedWith(wire.CodeUndelivered)) // expectStored has fenced the backend
	})
}

func TestFencedBackendCompletesNoDetachedResponse(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dir := store.Dir(t.TempDir())
		f := startRequests(t, dir, 1, func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			detachFunc(req, func(w http.ResponseWriter, req *http.Request) {
				if req.URL.Path == "/fence" {
					_, _, _ = store.Open(t.Context(), dir, 2, 9)
					_ = r.Do(func() {})
					r.worker.post(event{kind: evSave}) // finds the content unchanged
					w.Header().Set("Content-Length", "40000")
					_, _ = w.Write(make([]byte, 40000))
					for r.b.workers.busy.Load() > 0 {
						time.Sleep(time.Millisecond)
					}
				}
			})
		})
		f.send(post("/", "")).expect("200")
		f.send(post("/fence", "")).expect(closedWith(wire.CodeUndelivered))
	})
}

func TestDetachedHandlerLearnsOfAMoveFromDo(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		started := make(chan struct{})
		f := startRequests(t, store.Dir(t.TempDir()), 1, func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			detachFunc(req, func(w http.ResponseWriter, _ *http.Request) {
				close(started)
				<-r.Context().Done()
				if r.Do(func() {}) != nil {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			})
		})
		resp := f.send(post("/", ""))
		<-started
		f.tun.Downlink(2, 1).SaveRoom()
		f.tun.Flush()
		resp.expect("503")
		f.awaitLine(t, "released 2 1")
	})
}

func TestChangeOfTunnelFinishesWritesAndAFailedOneCutsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		started, proceed := make(chan *http.Request), make(chan struct{})
		f := startRequests(t, nil, 1, func(_ *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			if req.URL.Path != "/slow" {
				return
			}
			detachFunc(req, func(http.ResponseWriter, *http.Request) {
				started <- req
				if req.Method == http.MethodGet {
					<-req.Context().Done()
				} else {
					<-proceed
				}
			})
		})
		t.Cleanup(func() { close(proceed) })
		awaitCode := func(want wire.Code) {
			for code := wire.Code(0); code != want; time.Sleep(time.Millisecond) {
				resp := f.send(post("/", ""))
				resp.rest()
				code = resp.code
			}
		}
		f.send(testRequest{line: "GET /slow"})
		poll := <-started
		for _, fails := range []bool{true, false} {
			write := f.send(post("/slow", ""))
			if <-started; fails {
				f.rejectReasons <- wire.CodeRestart.String()
			}
			f.tun.GoAway()
			if awaitCode(wire.CodeUnhandled); fails {
				if awaitCode(wire.CodeNormal); poll.Context().Err() != nil {
					t.Error("a GET has ended although its tunnel stays")
				}
			}
			proceed <- struct{}{}
			write.expect("200")
		}
		testenv.Receive(t, poll.Context().Done(), "a GET has outlived its tunnel")
	})
}
