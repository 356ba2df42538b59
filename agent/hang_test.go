package agent

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

type hangFixture struct {
	*hangWatch
	t      *testing.T
	hangs  atomic.Bool
	probes atomic.Int32

	reportsMu sync.Mutex
	reports   []sdk.Health
}

func withHangWatch(t *testing.T, f func(t *testing.T, h *hangFixture)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hangFixture{t: t, reports: []sdk.Health{sdk.Healthy}}
		h.hangWatch = newHangWatch(func(ctx context.Context) bool {
			h.probes.Add(1)
			if !h.hangs.Load() {
				return true
			}
			<-ctx.Done()
			return false
		}, func(health sdk.Health) {
			h.reportsMu.Lock()
			defer h.reportsMu.Unlock()
			h.reports = slices.Compact(append(h.reports, health))
		})
		h.limit.fixed = 6 * time.Second
		go h.run(t.Context())
		f(t, h)
	})
}

func (h *hangFixture) expectAfter(d time.Duration, want ...sdk.Health) {
	h.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	h.reportsMu.Lock()
	defer h.reportsMu.Unlock()
	if !slices.Equal(h.reports[1:], want) {
		h.t.Errorf("reported %v, want %v", h.reports[1:], want)
	}
	h.reports = h.reports[len(h.reports)-1:]
}

// Rule 38.2: An agent reports a server that hangs, but not a slow endpoint.
func TestHungServerGivesWayAndReturns(t *testing.T) {
	for name, use := range map[string]func(*hangFixture){
		"a request waits":       func(h *hangFixture) { h.beginWait() },
		"a client has given up": func(h *hangFixture) { h.beginWait(); h.endWait(false) },
		"a connection is open":  func(h *hangFixture) { h.watch(http.NoBody, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			withHangWatch(t, func(_ *testing.T, h *hangFixture) {
				h.hangs.Store(true)
				use(h)
				h.expectAfter(7500*time.Millisecond, sdk.Degraded, sdk.Failed)
				h.expectAfter(time.Minute)
				h.hangs.Store(false)
				h.expectAfter(probeTimeout, sdk.Healthy)
			})
		})
	}
}

// Proves rule 38.2.
func TestLongPollIsNoHang(t *testing.T) {
	withHangWatch(t, func(t *testing.T, h *hangFixture) {
		if h.expectAfter(time.Minute); h.probes.Load() > 0 {
			t.Error("probed a server without clients")
		}
		h.beginWait()
		h.expectAfter(time.Minute)
	})
}

func TestServerThatStillSendsMessagesKeepsItsRooms(t *testing.T) {
	withHangWatch(t, func(_ *testing.T, h *hangFixture) {
		h.hangs.Store(true)
		h.beginWait()
		stream := h.watch(io.NopCloser(strings.NewReader(strings.Repeat("tick", 60))), nil)
		for range 60 {
			_, _ = stream.Read(make([]byte, 4))
			time.Sleep(time.Second)
		}
		h.expectAfter(0, sdk.Degraded)
	})
}

func TestProbeNeedsOnlyOneKindOfAnswer(t *testing.T) {
	for name, answers := range map[string]func(*http.Request) bool{
		"unknown paths": func(r *http.Request) bool { return r.URL.Path != "/" },
		"its own path":  func(r *http.Request) bool { return r.URL.Path == "/" && r.Header.Get("Upgrade") == "" },
		"upgrades":      func(r *http.Request) bool { return r.Header.Get("Upgrade") != "" },
		"nothing":       func(*http.Request) bool { return false },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if !answers(r) {
					<-r.Context().Done()
				}
			}))
			defer server.Close()
			s := newTestRelay(t, Config{}, nil).server
			s.url = server.URL
			defer s.transport.CloseIdleConnections()
			if got, want := s.hang.probeOnce(t.Context()), name != "nothing"; got != want {
				t.Errorf("the probe returns %t, want %t", got, want)
			}
		})
	}
}

func TestServerIsNotProbedWhileItSendsADownload(t *testing.T) {
	withHangWatch(t, func(t *testing.T, h *hangFixture) {
		h.hangs.Store(true)
		h.beginWait()
		download := &http.Response{ContentLength: 20, Body: io.NopCloser(strings.NewReader("0123456789"))}
		h.watchResponse(download)
		for range 10 {
			_, _ = download.Body.Read(make([]byte, 1))
			h.expectAfter(time.Second)
		}
		if n := h.probes.Load(); n > 0 {
			t.Errorf("the server got %d probes", n)
		}
		h.expectAfter(7500*time.Millisecond, sdk.Degraded, sdk.Failed)
	})
}

func TestBusyServerKeepsItsRoomsForHangWait(t *testing.T) {
	withHangWatch(t, func(_ *testing.T, h *hangFixture) {
		h.limit.fixed = 30 * time.Second
		h.hangs.Store(true)
		h.beginWait()
		h.expectAfter(29*time.Second, sdk.Degraded)
		h.expectAfter(probeTimeout, sdk.Failed)
	})
}

func TestServerThatWaitsForAnUploadKeepsItsRoomsForALimitedTime(t *testing.T) {
	for _, uploadTime := range []time.Duration{15 * time.Second, time.Hour} {
		withHangWatch(t, func(_ *testing.T, h *hangFixture) {
			waiting := &upload{watch: h.hangWatch, began: time.Now()}
			waiting.awaitsClient.Store(true)
			h.uploads.Store(waiting, nil)
			defer time.AfterFunc(uploadTime, waiting.end).Stop()
			h.hangs.Store(true)
			h.beginWait()
			h.expectAfter(min(uploadTime, 29*time.Second), sdk.Degraded)
			h.expectAfter(probeTimeout, sdk.Failed)
		})
	}
}
