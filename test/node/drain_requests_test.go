//go:build e2e

package node

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// postLoad sends POST requests without a key, which no node may repeat once a backend has seen them.
type postLoad struct {
	last    atomic.Int64
	handled sync.Map
}

func (l *postLoad) handle(_ *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
	number, _ := io.ReadAll(req.Body)
	if _, again := l.handled.Swap(string(number), true); again {
		http.Error(w, "handled twice", http.StatusConflict)
	}
}

// start posts to the rooms through every node, until stop is called. Each request must succeed.
func (l *postLoad) start(t *testing.T, f *drainFixture, rooms []string) (stop func()) {
	token, stops := f.app.IssueToken(t, f.nodes[0], "poster"), []func(){}
	for _, n := range f.nodes {
		stops = append(stops, harness.RunEvery(t, 5*time.Millisecond, func(i int) {
			url := "http://" + n.Client + "/room/" + rooms[i%len(rooms)] + "?token=" + token
			response, err := http.Post(url, "text/plain", strings.NewReader(fmt.Sprint(l.last.Add(1))))
			if err != nil {
				t.Errorf("a request to %s failed: %s", n.Name, strings.ReplaceAll(err.Error(), token, "TOKEN"))
				return
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
				t.Errorf("%s responded with %d: %s", n.Name, response.StatusCode, body)
			}
		}))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// await waits for 100 further requests.
func (l *postLoad) await(t *testing.T) {
	from := l.last.Load()
	harness.WaitFor(t, "further requests", func() bool { return l.last.Load() >= from+100 })
}
