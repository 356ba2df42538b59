//go:build e2e

package real

import (
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// forbiddingServer answers 403 by itself. Without allowHTTP1, Node.js does so before the handler.
const forbiddingServer = `
	const pem = fs.readFileSync(process.env.SSL_CERT_FILE);
	http2.createSecureServer({ key: pem, cert: pem, allowHTTP1: process.argv[1] === "both" }, (_, response) => response.writeHead(403).end())
		.listen(process.env.PORT, "127.0.0.1");`

// writeLoopbackPEM returns a file with a certificate for 127.0.0.1 and its key.
func writeLoopbackPEM(t *testing.T) string {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	pair := server.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	harness.Check(t, err)

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	file := filepath.Join(t.TempDir(), "server.pem")
	harness.Check(t, os.WriteFile(file, text, 0o600))
	return file
}

func TestAgentNamesAServerThatOffersOnlyHTTP2OverTLS(t *testing.T) {
	testenv.NeedTools(t, "node")
	for offer, warns := range map[string]bool{"h2": true, "both": false} {
		t.Run(offer, func(t *testing.T) {
			node := harness.NewLocalDev(t).Start()
			cmd := exec.Command(harness.Binary(t), "agent", "--node", node.Tunnel, "--max-rooms", "1", "https://127.0.0.1:{port}",
				"--", "node", "-e", forbiddingServer, offer)
			cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+writeLoopbackPEM(t))
			agent := harness.Start(t, "agent", cmd, nil)
			harness.WaitFor(t, "the agent to attach", func() bool { return len(node.Backends(harness.DevApp)) > 0 })

			token, err := sdk.IssueToken(sdk.Secret(harness.DevApp.Secret), sdk.UserToken{User: "ann"})
			harness.Check(t, err)
			response, err := http.Get("http://" + node.Client + "/room/a/?token=" + token)
			harness.Check(t, err)
			harness.Check(t, response.Body.Close())
			agent.Stop()

			if response.StatusCode != http.StatusForbidden || strings.Contains(agent.Log(), "offers only HTTP/2") != warns {
				t.Errorf("got status %d, and the log:\n%s", response.StatusCode, agent.Log())
			}
		})
	}
}
