//go:build e2e

package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// 128 MiB is the default of a machine with 512 MiB, and bodies may fill half of it.
//
// Proves rule 40.1.
func TestSlowUploadsOfOneAddressLeaveMemoryForOthers(t *testing.T) {
	t.Parallel()
	n := harness.NewDev(t, "--buffer-memory", "128MiB").Start()
	var apps []harness.App
	for _, name := range []string{"a", "b", "c"} {
		app := harness.NewApp("budget-" + name)
		app.StartBackend(t, sdk.Handlers{Request: func(*sdk.Room, http.ResponseWriter, *http.Request, sdk.Caller) {}}, n.Tunnel)
		apps = append(apps, app)
	}
	guest := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(harness.NewIP())}}
	part := make([]byte, 600_000)
	for i := range 100 {
		conn, err := guest.DialContext(harness.Context(t), "tcp", n.Client)
		harness.Check(t, err)
		context.AfterFunc(t.Context(), func() { conn.Close() })
		fmt.Fprintf(conn, "POST /room/lobby HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n",
			apps[i%2].IssueToken(t, n, "guest"), 1<<20)
		_, _ = conn.Write(part) // the node refuses some
	}
	harness.WaitFor(t, "the bodies' share to be full", func() bool { return n.Metric(`trunkline_client_refused_total{limit="memory"}`) > 0 })
	for _, app := range apps {
		header := http.Header{"Authorization": {"Bearer " + app.IssueToken(t, n, "ann")}}
		if status, body := n.Do(http.MethodPost, "http://"+n.Client+"/room/shop", header, strings.Repeat("x", 200_000)); status != http.StatusOK {
			t.Errorf("another user's request: got %d %s", status, body)
		}
		app.Login(t, n, "Bob")
	}
}
