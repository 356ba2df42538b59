//go:build e2e

package examples

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var app = harness.DevApp

func TestMain(m *testing.M) { harness.Main(m) }

// startExample starts a node with an example backend, and logs a user in.
func startExample(t *testing.T, name string) (n *harness.Node, token string) {
	t.Helper()
	n = harness.NewLocalDev(t).Start()
	harness.Start(t, name, exec.Command(harness.BuildGo(t, "examples/"+name), "-node", n.Tunnel), nil)
	harness.WaitFor(t, "the example to attach", func() bool { return len(n.Backends(app)) > 0 })
	token, _ = app.Login(t, n, "")
	return n, token
}

func join(t *testing.T, n *harness.Node, addr, room, token string) *harness.Client {
	t.Helper()
	client := app.Connect(t, sdk.ClientConfig{Addrs: []string{addr}, Room: room, Token: token, RootCAs: n.RootCAs()})
	harness.WaitNext(t, "the connection to "+addr, &client.Connects)
	return client
}

func TestEchoByEveryTransport(t *testing.T) {
	n, token := startExample(t, "echo")
	for _, addr := range []string{"ws://" + n.Client, "wss://" + n.Client, "tcp://" + n.TCP, "tls://" + n.TCP} {
		room := app.CreateRoom(t, n, token, nil)
		a := join(t, n, addr, room, token)
		a.SendText(t, "hello")
		a.Expect(t, "hello")
		b := join(t, n, addr, room, token)
		b.SendText(t, "hi")
		b.Expect(t, "hi")
		a.Expect(t, "hi")
		big := strings.Repeat("x", 900<<10)
		a.SendText(t, big)
		a.Expect(t, big)
		b.Expect(t, big)
		for i := range 100 {
			b.SendText(t, fmt.Sprint(i))
		}
		for i := range 100 {
			a.Expect(t, fmt.Sprint(i))
		}
	}
}

// The example client flushes all messages before it exits.
func TestClientEndsWhenItsMessagesHaveArrived(t *testing.T) {
	testenv.CountsMessages(t)
	n, token := startExample(t, "echo")
	other := join(t, n, "ws://"+n.Client, "lobby", token)
	const count = 9000
	var input bytes.Buffer
	for i := range count {
		fmt.Fprintln(&input, i)
	}
	cmd := exec.Command(harness.BuildGo(t, "examples/client"), "-node", n.Client)
	cmd.Stdin = &input
	client := harness.Start(t, "client", cmd, nil)
	for i := range count {
		other.Expect(t, fmt.Sprint(i))
	}
	harness.Check(t, client.Wait())
}

func TestGame(t *testing.T) {
	n, token := startExample(t, "game")
	room := app.CreateRoom(t, n, token, []byte("42"))
	a := join(t, n, "ws://"+n.Client, room, token)
	a.Expect(t, "guess a number from 1 to 100")
	a.Expect(t, "1 in the room")
	b := join(t, n, "tcp://"+n.TCP, room, app.IssueToken(t, n, "bob"))
	b.Expect(t, "guess a number from 1 to 100")
	b.Expect(t, "2 in the room")
	a.Expect(t, "2 in the room")
	a.SendText(t, "10")
	a.Expect(t, "higher")
	a.SendText(t, "80")
	a.Expect(t, "lower")
	a.SendText(t, "many")
	a.Expect(t, "send a number from 1 to 100")
	a.SendText(t, "42")
	a.Expect(t, "it was 42, found with 3 guesses")
	b.Expect(t, "it was 42, found with 3 guesses")
}
