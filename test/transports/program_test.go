//go:build e2e

package transports

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// program drives a client in a separate process. The process takes the room, the token and the nodes' ports as arguments,
// and prints one event per line. It reads the commands "send BASE64", "loose BASE64" (send unreliably) and "leave".
type program struct {
	events
	process *harness.Process
	in      io.Writer
}

func cClientKind(name, transport string) clientKind {
	return clientKind{name: name, transport: transport, tools: []string{"gcc"}, maxMessageSize: 32 << 10, open: func(w *fixture, at destination) driver {
		return openProgram(w.t, at, harness.BuildC(w.t, "gcc", "testdata/player.c"))
	}}
}

// godotClientKind returns a clientKind that uses sdk/godot. The engine runs at less than 20 frames per second, and reads its
// commands from a TCP socket instead of standard input.
func godotClientKind(name, transport string) clientKind {
	const engine = "godot3-server"
	return clientKind{name: name, transport: transport, tools: []string{engine}, maxMessageSize: 32 << 10, open: func(w *fixture, at destination) driver {
		script, err := filepath.Abs("testdata/player.gd")
		harness.Check(w.t, err)
		commands, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		harness.Check(w.t, err)
		defer commands.Close()
		_ = commands.SetDeadline(time.Now().Add(harness.Timeout))
		p := openProgram(w.t, at, engine, "--frame-delay", "50", "--path", "../../sdk/godot", "-s", script, fmt.Sprint(commands.Addr().(*net.TCPAddr).Port))
		p.in, err = commands.Accept()
		harness.Check(w.t, err)
		return p
	}}
}

func openProgram(t *testing.T, at destination, path string, args ...string) *program {
	cmd := exec.Command(path, append(args, at.room, at.token)...)
	for _, n := range at.nodes {
		_, port, _ := net.SplitHostPort(n.UDP)
		cmd.Args = append(cmd.Args, port)
	}
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+at.nodes[0].CAFile, "HOME="+t.TempDir(), "BACKEND_VERSION="+at.backendVersion,
		"APP="+strings.ToUpper(at.app.ID[:32])+at.app.ID[32:])
	p := new(program)
	p.process = harness.Start(t, filepath.Base(path), cmd, p.onLine)
	p.in = p.process.Stdin
	return p
}

func (p *program) onLine(line string) {
	what, value, _ := strings.Cut(line, " ")
	e := event{What: what}
	switch what {
	case "connected":
		_, _ = fmt.Sscan(value, &e.Node)
	case "message":
		e.Data, _ = base64.StdEncoding.DecodeString(value)
	case "closed":
		_, _ = fmt.Sscan(value, &e.Code)
		_, e.Reason, _ = strings.Cut(value, " ")
	}
	p.add(e)
}

func (p *program) send(messages ...[]byte) error {
	var lines strings.Builder
	for _, m := range messages {
		lines.WriteString("send " + base64.StdEncoding.EncodeToString(m) + "\n")
	}
	_, err := io.WriteString(p.in, lines.String())
	return err
}

func (p *program) sendUnreliable(message []byte) error {
	_, err := io.WriteString(p.in, "loose "+base64.StdEncoding.EncodeToString(message)+"\n")
	return err
}

func (p *program) leave(ctx context.Context) error {
	if _, err := io.WriteString(p.in, "leave\n"); err != nil {
		return err
	}
	select {
	case <-p.process.Done():
		return nil
	case <-ctx.Done():
		return errors.New("timed out waiting for the program to exit")
	}
}
