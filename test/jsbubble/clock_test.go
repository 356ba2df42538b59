package jsbubble_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

func TestDialingARealSocketEndsTheProcessEvenIfTheErrorIsCaught(t *testing.T) {
	testenv.NeedTools(t, "node")
	addr := testnet.Listen(t).Addr().String()
	for name, dial := range map[string]string{
		"net":   `(await import("node:net")).connect(url.port, url.hostname).destroy()`,
		"tls":   `(await import("node:tls")).connect(url.port, url.hostname).destroy()`,
		"http":  `(await import("node:http")).get(url).on("error", () => {}).destroy()`,
		"fetch": `await fetch(url)`,
	} {
		t.Run(name, func(t *testing.T) {
			program := fmt.Sprintf(`const url = new URL("http://%s"); try { %s } catch {}`, addr, dial)
			out, err := exec.CommandContext(t.Context(), "node", "--import", "./clock.mjs", "--input-type", "module", "--eval", program).CombinedOutput()
			if err == nil || !strings.Contains(string(out), "dialed a real socket") {
				t.Errorf("got error %v, want a failure that names the dial:\n%s", err, out)
			}
		})
	}
}
