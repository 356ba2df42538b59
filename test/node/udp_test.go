//go:build e2e

package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/internal/fake/netsim"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// example is a client program that sends its input lines to a room and prints the messages it receives. A leading ~
// marks an unreliable message.
type example struct {
	*harness.Process
	lines eventlog.Log[string]
}

func startExample(t *testing.T, cmd *exec.Cmd) *example {
	e := new(example)
	e.Process = harness.Start(t, filepath.Base(cmd.Path), cmd, e.lines.Add)
	return e
}

func (e *example) hasPrinted(line string) bool { return slices.Contains(e.lines.All(), line) }

// compileC compiles a program in sdk/c as both C++ and C99, and returns the path of the C99 binary.
func compileC(t *testing.T, name string) string {
	t.Helper()
	harness.BuildC(t, "g++ -x c++ -std=c++11 -Wconversion -pedantic", "../../sdk/c/"+name+".c")
	return harness.BuildC(t, "gcc -std=c99 -fsanitize=address,undefined -Wconversion -pedantic", "../../sdk/c/"+name+".c")
}

// startLossyProxy starts a proxy to the node's UDP port that drops 5% of the packets.
func startLossyProxy(t *testing.T, c *harness.Node) (proxy *faultnet.UDPProxy, host, port string) {
	proxy = faultnet.StartUDPProxy(t, c.UDP)
	proxy.SetPath(netsim.Path{Loss: 0.05})
	host, port, _ = net.SplitHostPort(proxy.Addr)
	return proxy, host, port
}

func TestCClientAgainstAFakeNode(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command(compileC(t, "testdata/fake")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func godotCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	testenv.NeedTools(t, "godot3-server")
	cmd := exec.Command("godot3-server", append([]string{"--path", "../../sdk/godot", "-s"}, args...)...)
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir())
	return cmd
}

func TestGodotClientLeavesANodeThatDies(t *testing.T) {
	t.Parallel()
	out, err := godotCommand(t, "testdata/leave.gd").Output()
	if err != nil || !strings.HasSuffix(string(out), "\ncode 1000\nclosed\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestGodotClientDeliversOrReportsBeforeItLeaves(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	out, err := godotCommand(t, "testdata/drain.gd").Output()
	if err != nil || !strings.HasSuffix(string(out), "\nwaits\ncode 1000\nwaits\ngap\ncode 1000\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestGodotClientSendsNoMessageAsAnotherUser(t *testing.T) {
	t.Parallel()
	out, err := godotCommand(t, "testdata/users.gd").Output()
	if err != nil || !strings.HasSuffix(string(out), "\n1\n2\n3\ngap\n1\ngap\n0\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestGodotClientExplainsInvalidInput(t *testing.T) {
	t.Parallel()
	const want = `
False message exceeds 32768 bytes; split the message
False unreliable message exceeds 1000 bytes; use send
send buffer is full; retry when unacknowledged() is below 1000
room name exceeds 64 bytes; shorten the name
app ID must be 64 hex digits; check the property app
`
	out, err := godotCommand(t, "testdata/errors.gd").Output()
	if err != nil || !strings.HasSuffix(string(out), want) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestCodesMeanTheSameInCAndGodot(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]func(*testing.T) *exec.Cmd{
		"C":     func(t *testing.T) *exec.Cmd { return exec.Command(compileC(t, "testdata/codes")) },
		"Godot": func(t *testing.T) *exec.Cmd { return godotCommand(t, "testdata/codes.gd") },
	} {
		t.Run(name, func(t *testing.T) {
			out, err := program(t).Output()
			harness.Check(t, err)
			answers := strings.Split(strings.TrimSpace(string(out)), "\n")
			if len(answers) < 1<<16 {
				t.Fatalf("unexpected output %q", out)
			}
			for code, answer := range answers[len(answers)-1<<16:] { // skip Godot's version banner
				want := wire.Code(code).Reconnect()
				if want == wire.ReconnectElsewhere {
					want = wire.ReconnectNow // these clients have only one address, so they cannot switch nodes
				}
				if answer != string(want) {
					t.Errorf("%d: %s, want %s", code, answer, want)
				}
			}
		})
	}
}

// The C and Godot example clients exchange messages through a lossy proxy. Every reliable message must arrive in order.
//
// Proves rule 13.3.
func TestGodotClientLosesNothing(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	c, a := harness.NewDev(t).Start(), harness.NewApp("lobby")
	a.StartBackend(t, sdk.Handlers{Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
		if data[0] == '~' {
			_ = r.BroadcastUnreliable(data)
		} else {
			_ = r.Broadcast(data)
		}
	}}, c.Tunnel)
	cmd := exec.Command(compileC(t, "examples/dtls"), c.IP, "7149", "lobby", a.IssueToken(t, c, "c"))
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+c.CAFile)
	inC := startExample(t, cmd)
	proxy, host, port := startLossyProxy(t, c)
	inGodot := startExample(t, godotCommand(t, "example.gd", host, port, "lobby", a.IssueToken(t, c, "godot"), c.CAFile))

	sendToGodot := func(message string) {
		harness.WaitFor(t, message, func() bool {
			fmt.Fprintln(inC.Stdin, message)
			return inGodot.hasPrinted(message)
		})
	}
	for _, message := range []string{"hello from Godot", "~~hello from Godot"} {
		harness.WaitFor(t, message, func() bool { return inC.hasPrinted(message) })
	}
	sendToGodot("from C")
	sendToGodot("~~from C")

	const count = 100
	var replies []string
	for i := range count {
		text := fmt.Sprintf("%d %s", i, strings.Repeat("x", 9*i))
		fmt.Fprintln(inC.Stdin, "ping "+text)
		replies = append(replies, "pong "+text)
	}
	harness.WaitFor(t, "the last reply", func() bool { return inC.hasPrinted(replies[count-1]) })
	got := inC.lines.Filter(func(line string) bool { return strings.HasPrefix(line, "pong ") })
	if !slices.Equal(got, replies) {
		t.Errorf("received %d replies: %.20q", len(got), got)
	}

	proxy.Rebind() // forces the client to reconnect
	sendToGodot("after the break")
	sendToGodot("bye")
	harness.WaitFor(t, "the end of the Godot client", func() bool { return inGodot.hasPrinted("closed: 1000 Closed") })
	_ = inC.Stdin.Close()
	if err := errors.Join(inGodot.Wait(), inC.Wait()); err != nil {
		t.Error(err)
	}
}

// The network loses packets, and the client's address changes three times. With plain UDP, each change forces a
// reconnect.
//
// Proves rule 13.3.
func TestCClientLosesNothing(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	c := harness.NewDev(t, "--insecure-udp").Start()
	r := startRecorder(t, c)
	proxy, host, port := startLossyProxy(t, c)
	client := startExample(t, exec.Command(compileC(t, "examples/plain"), host, port, "room", r.IssueToken(t, c, "c")))
	const count = 3_000
	for i := 1; i <= count; i++ {
		fmt.Fprintln(client.Stdin, i)
		if i%(count/4) == 0 && i < count {
			harness.WaitFor(t, "half of the messages", func() bool { return len(r.handled.All()) > i/2 })
			proxy.Rebind()
		}
	}
	client.Stdin.Close()
	harness.Check(t, client.Wait())
	checkSequence(t, "c", r.handled.All(), 1, count)
}
