//go:build e2e

package node

import (
	"net/http"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestLetterCaseOfARegionIsIgnored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startHomes(t)
		f.startBackend(t, f.eu, sdk.BackendConfig{BackendName: "near"}, true)
		f.startBackend(t, f.us, sdk.BackendConfig{BackendName: "far", Region: "Us"}, true)
		close(f.endStreams)
		for _, region := range []string{"us", "US"} {
			f.awaitBackend(t, f.create(t, region), "far")
		}

		token := f.app.IssueToken(t, f.eu, "ann")
		header := http.Header{"Authorization": {"Bearer " + token}, "Trunkline-Region": {"US"}}
		f.eu.Do(http.MethodGet, "http://"+f.eu.Client+"/room/asked/", header, "")
		f.awaitBackend(t, "asked", "far")

		f.app.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + f.eu.Client}, Room: "joined", Token: token, Region: "US"})
		f.awaitBackend(t, "joined", "far")
		harness.WaitFor(t, "the region in lower case", func() bool { return f.us.Backends(f.app)["far"].Region == "us" })
	})
}
