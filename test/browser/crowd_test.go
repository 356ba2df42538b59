//go:build e2e

package browser

import (
	"fmt"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Proves rule 14.3.
func TestTwoHundredSessionsLoseNothingWhenANodeDies(t *testing.T) {
	testenv.CountsMessages(t)
	w := newFixture(t, 3)
	w.nodes.WaitHealthy()
	w.startEchoBackend()
	token, _ := harness.DevApp.Login(t, w.nodes[0], "")
	w.Run(`
		const { connect } = await import(options.nodes[0] + "/trunkline.js");
		globalThis.players = [];
		for (let i = 0; i < 200; i++) { // join in turn, because Chromium delays concurrent WebSocket handshakes
			const nodes = [0, 1, 2].map((n) => options.nodes[(i + n) % 3]);
			players.push({ room: connect({ ...options, nodes, token: "`+token+`", room: "room " + i }), sent: 0, silence: 0 });
			await players[i].room.ready;
		}
		for (const player of players) {
			player.room.on("message", () => {
				player.silence = Math.max(player.silence, performance.now() - (player.heard ?? Infinity));
				player.heard = performance.now();
			});
		}
		globalThis.sender = setInterval(() => players.forEach((player, i) => {
			if (player.room.buffered < 12) player.room.send(i + " " + ++player.sent); // a few messages, so that a busy machine keeps up
		}), 250);
		globalThis.untilAll = async (condition) => {
			// The conditions include buffered, which has no event, so this polls.
			while (!players.every(condition)) await new Promise((resolve) => setTimeout(resolve, 10));
		};
		await untilAll((player) => player.heard);`, nil)
	w.nodes[0].Kill()
	var players []struct {
		Sent    int
		Silence float64
	}
	w.Run(`
		await untilAll(({ room }) => room.status === "connected" && room.node !== options.nodes[0]);
		const reconnected = performance.now();
		await untilAll((player) => player.heard > reconnected);
		clearInterval(sender);
		await untilAll(({ room }) => room.buffered === 0);
		return players.map(({ sent, silence }) => ({ sent, silence }));`, &players)

	handled, longest := make([]int, len(players)), 0.0
	for _, message := range w.handled.All() {
		var player, number int
		_, err := fmt.Sscan(message, &player, &number)
		harness.Check(t, err)
		if handled[player]++; number != handled[player] {
			t.Fatalf("player %d: the backend handled message %d, want %d", player, number, handled[player])
		}
	}
	for i, p := range players {
		if handled[i] != p.Sent {
			t.Errorf("player %d: %d messages were acknowledged, but %d were handled", i, p.Sent, handled[i])
		}
		longest = max(longest, p.Silence)
	}
	t.Logf("%d messages; the longest silence was %.0f ms", len(w.handled.All()), longest)
}
