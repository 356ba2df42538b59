//go:build e2e

package examples

import (
	"strings"

	"github.com/gobwas/ws"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// This file has the cases of TestAgentAcrossTwoNodes for the size limits of messages.

func (f agentFixture) testLargestMessages() {
	agent, accept := f.startServerAndAgentAt("/")
	largest := strings.Repeat("x", 15<<20)
	check := func(client webSocketEnd) {
		client.send(ws.OpBinary, largest)
		server := accept()
		server.expect(ws.OpBinary, largest)
		server.send(ws.OpBinary, largest)
		client.expect(ws.OpBinary, largest)
		harness.Check(f.T, ws.WriteHeader(client.conn, ws.Header{Fin: true, Masked: true, OpCode: ws.OpText, Length: 15<<20 + 1}))
		client.expectClose(1009, "Message exceeds the limit of 15728640 bytes")
	}
	check(f.dial("one"))
	_, client := f.expectResponse(f.upgrade("/room/two"), 101, "")
	check(client)
	harness.WaitFor(f.T, "the setting in both logs", func() bool {
		return strings.Contains(agent.Log(), "--max-message") && strings.Contains(f.clientNode.Log(), "above a size limit")
	})
}

func (f agentFixture) testLimitOfAnSDKBackend() {
	backend, err := sdk.NewBackend(sdk.BackendConfig{Addrs: []string{f.agentNode.Tunnel}, Secret: sdk.Secret(f.app.Secret), Plain: true}, sdk.Handlers{})
	harness.Check(f.T, err)
	testenv.Go(f.T, backend.Run)
	harness.WaitFor(f.T, "the backend to attach", func() bool { return len(f.clientNode.Backends(f.app)) > 0 })
	_, atRoom := f.expectResponse(f.upgrade("/room/one"), 101, "")
	for _, client := range []webSocketEnd{f.dial("two"), atRoom} {
		client.send(ws.OpText, strings.Repeat("x", 1<<20+1))
		client.expectClose(1009, "Message exceeds the limit of 1048576 bytes")
	}
}
