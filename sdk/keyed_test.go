package sdk

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/wire"
)

// Proves rule 33.4.
func TestDetachedHandlerThatAsksForARetryGetsIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var runs atomic.Int64
		f := startRequests(t, store.Dir(t.TempDir()), 1, func(r *Room, _ http.ResponseWriter, req *http.Request, _ Caller) {
			detachFunc(req, func(w http.ResponseWriter, _ *http.Request) {
				switch runs.Add(1) {
				case 2:
					panic(ErrUnhandled)
				case 3:
					_ = r.Do(func() { r.Data = "changed" })
				}
				w.WriteHeader(http.StatusServiceUnavailable)
			})
		})
		for _, want := range []string{"503", closedWith(wire.CodeUnhandled), "503", "202"} {
			f.send(keyed("k", post("/", ""))).expect(want)
		}
	})
}
