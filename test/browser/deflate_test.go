//go:build e2e

package browser

import (
	"slices"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// Proves rule web.9.
func TestPageUsesCompression(t *testing.T) {
	w := newFixture(t, 1)
	w.startEchoBackend()
	_, err := w.nodes[0].AdminAPI().SetApp(t.Context(), harness.DevApp.ID, admin.SettingsChange{Compression: new(true)})
	harness.Check(t, err)
	var extensions []string
	w.Run(`
		const sockets = [];
		class Observed extends WebSocket {
			constructor(...args) { super(...args); sockets.push(this); }
		}
		const { login } = await import(options.nodes[0] + "/trunkline.js");
		const { room, waitFor } = await join({ ...options, room: "native", WebSocket: Observed });
		await room.ready;
		const plain = new Observed(options.nodes[0].replace("http", "ws") + "/room/plain?token=" + await login({ ...options, nickname: "Ann" }));
		await new Promise((resolve) => plain.onopen = resolve);
		for (const length of [1, 300, 9000, 100_000]) {
			const message = Array.from({ length }, (_, i) => i).join("é");
			room.send(message);
			await waitFor((event, text) => String(text) === message);
			plain.send(message);
			if ((await new Promise((resolve) => plain.onmessage = resolve)).data !== message) throw new Error("wrong echo");
		}
		return sockets.map((socket) => socket.extensions.split(";")[0]);`, &extensions)
	if !slices.Equal(extensions, []string{"permessage-deflate", "permessage-deflate"}) {
		t.Errorf("the sockets have the extensions %q", extensions)
	}
}
