package claims

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

func TestProbeWaitsOnlyForHoldersThatMayRun(t *testing.T) {
	exited := thisProcess()
	exited.PID = math.MaxInt32
	for name, c := range map[string]struct {
		file string
		wait time.Duration
	}{
		"exited here":     {string(exited.encode()), 0},
		"runs here":       {string(thisProcess().encode()), ProbeTime},
		"another machine": {`{"host":"h","pid":2147483647,"machine":"elsewhere"}`, ProbeTime},
		"corrupt":         {"junk", ProbeTime},
	} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(dir, "store", "claim-"+strings.Repeat("a", 32)+"-"+strings.Repeat("1", 16))
			if err := store.Dir(dir).Create(t.Context(), "store", filepath.Base(file), []byte(c.file)); err != nil {
				t.Fatal(err)
			}
			found, _ := List(t.Context(), store.Dir(dir))
			start := time.Now()
			outcome, err := Probe(t.Context(), store.Dir(dir), found)
			_, statErr := os.Stat(file)
			if err != nil || outcome.Live != nil || time.Since(start) != c.wait || statErr == nil {
				t.Errorf("%s: got %+v and %v after %v, and %v for the file", name, outcome, err, time.Since(start), statErr)
			}
		})
	}
}
