//go:build e2e

package examples

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func (f agentFixture) testUnchangedCloseFrames() {
	accept := f.startServerAndAgent()
	for _, f.clientNode = range []*harness.Node{f.clientNode, f.agentNode} {
		for i, body := range []string{"", closeBody(1000, ""), closeBody(1002, "nö"), closeBody(4000, ""), closeBody(4409, "mine")} {
			room := fmt.Sprint(f.clientNode.IP, "-", i) // a new room, whose row is still tentative
			client, server := f.dial(room), accept()
			server.send(ws.OpClose, body)
			client.expect(ws.OpClose, body)

			client = f.dial(room) // closes without waiting for the server
			client.send(ws.OpText, "last")
			client.send(ws.OpClose, body)
			server = accept()
			server.expect(ws.OpText, "last")
			server.expect(ws.OpClose, body)
			server.send(ws.OpClose, body)
			client.expect(ws.OpClose, body)

			client, server = f.dial(room), accept()
			server.send(ws.OpText, "welcome") // follows the agent's hello
			client.expect(ws.OpText, "welcome")
			client.send(ws.OpText, "save")
			client.send(ws.OpClose, body)
			server.expect(ws.OpText, "save")
			server.expect(ws.OpClose, body)
			server.send(ws.OpText, "saved")
			server.send(ws.OpClose, body)
			client.expect(ws.OpText, "saved")
			client.expect(ws.OpClose, body)
		}
		client, server := f.dial("lobby"), accept()
		client.send(ws.OpText, "last")
		client.conn.Close()
		server.expect(ws.OpText, "last")
		if frame, err := ws.ReadHeader(server.reader); err == nil {
			f.Errorf("the server of a lost client received %+v", frame)
		}
	}
}

func (f agentFixture) testKeepAlives() {
	accept := f.startServerAndAgent()
	client, server := f.dial("lobby"), accept()
	client.send(ws.OpText, "joined") // the agent takes messages only after it has sent its hello
	server.expect(ws.OpText, "joined")
	server.send(ws.OpText, "welcome")
	client.expect(ws.OpText, "welcome")
	for _, ends := range [][2]webSocketEnd{{client, server}, {server, client}} {
		from, to := ends[0], ends[1]
		from.send(ws.OpPing, "ping")
		from.expect(ws.OpPong, "ping")
		harness.Check(f.T, to.conn.SetReadDeadline(time.Now().Add(harness.Timeout)))
		got, err := wsutil.ReadMessage(to.reader, to.side, nil)
		for err == nil && got[0].OpCode == ws.OpPing && len(got[0].Payload) == 0 { // the node measures the round trip
			got, err = wsutil.ReadMessage(to.reader, to.side, nil)
		}
		if err != nil || got[0].OpCode != ws.OpPing || string(got[0].Payload) != "ping" {
			f.Fatalf("received %v and %v, want the ping", got, err)
		}
		to.send(ws.OpPong, "ping") // the sender already has its reply
		to.send(ws.OpPong, "heartbeat")
		from.expect(ws.OpPong, "heartbeat")
	}
}

func (f agentFixture) testReconnect() {
	f.flags = []string{"--on-restart", "reconnect"}
	agent, accept := f.startServerAndAgentAt("/")
	for body, want := range map[string]string{"": closeBody(1012, ""), closeBody(1001, "bye"): closeBody(1001, "bye"), closeBody(4409, ""): closeBody(4409, "")} {
		client, server := f.dial("lobby"), accept()
		if body != "" {
			server.send(ws.OpClose, body)
		}
		server.conn.Close()
		if op, got := client.receive(); op != ws.OpClose || !strings.HasPrefix(got, want) {
			f.Errorf("received %q with opcode %d, want the close frame %q", got, op, want)
		}
	}
	client, server := f.dial("lobby"), accept()
	client.send(ws.OpText, "login")
	server.expect(ws.OpText, "login")
	server.send(ws.OpText, "welcome")
	client.expect(ws.OpText, "welcome")
	f.startServerAndAgentAt("/")
	agent.Kill()
	client.send(ws.OpText, "perhaps lost")
	client.expectClose(1012, "")
}

func (f agentFixture) testSilentServer() {
	agent, accept := f.startServerAndAgentAt("/")
	f.dial("lobby")
	accept().conn.Close()
	accept()
	harness.WaitFor(f.T, "the agent's advice", func() bool { return strings.Contains(agent.Log(), "--on-restart reconnect") })
}

func (f agentFixture) testSocketIOVariants() {
	for query, packets := range map[string][2]string{
		"EIO=3": {"40", `42["hello"]`},
		"EIO=4": {"0{}", `4{"type":0}`},
		"":      {`0{"sid":"a","pingInterval":25000}`, `42["hello"]`},
	} {
		f.app = harness.NewApp(query)
		_, accept := f.startServerAndAgentAt("/socket.io/?" + query)
		client, server := f.dial("lobby"), accept()
		server.send(ws.OpText, packets[0])
		client.expect(ws.OpText, packets[0])
		client.send(ws.OpText, packets[1])
		server.expect(ws.OpText, packets[1])
		server.conn.Close()
		client.expectClose(1012, "")
	}
}

func (f agentFixture) testSocketIOWithoutAgent() {
	agent, accept := f.startServerAndAgentAt("/socket.io/?EIO=4")
	client, server := f.dial("lobby"), accept()
	client.send(ws.OpText, "40")
	server.expect(ws.OpText, "40")
	server.send(ws.OpText, "40{}")
	client.expect(ws.OpText, "40{}")
	agent.Kill()
	client.expectClose(1012, "The agent has ended")
}

// echoServer prefixes each reply with its name, and records the messages.
type echoServer struct {
	name, addr string
	received   *eventlog.Log[string]
}

func (f agentFixture) newEchoServer(name string, received *eventlog.Log[string]) echoServer {
	return echoServer{name, harness.NewIP() + ":13000", received}
}

// start listens until kill is called, which also drops all connections.
func (s echoServer) start(f agentFixture) (kill func()) {
	ln, err := net.Listen("tcp", s.addr)
	harness.Check(f.T, err)
	return harness.Go(f.T, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { ln.Close() })
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			context.AfterFunc(ctx, func() { conn.Close() })
			go s.serve(conn)
		}
	})
}

func (s echoServer) serve(conn net.Conn) {
	defer conn.Close()
	for _, err := ws.Upgrade(conn); err == nil; {
		var text []byte
		if text, err = wsutil.ReadClientText(conn); err == nil {
			s.received.Add(string(text))
			err = wsutil.WriteServerText(conn, fmt.Appendf(nil, "%s: %s", s.name, text))
		}
	}
}

func (s echoServer) url() string { return (&url.URL{Scheme: "ws", Host: s.addr}).String() }

func (f agentFixture) testDeadServer() {
	var received eventlog.Log[string]
	first, second := f.newEchoServer("first", &received), f.newEchoServer("second", &received)
	kill, agent := first.start(f), f.startAgent(first.url())
	echo := func(client webSocketEnd, want string) {
		f.Helper()
		client.send(ws.OpText, "hello")
		client.expect(ws.OpText, want+": hello")
	}
	quiet, sender := f.dial("quiet"), f.dial("busy")
	echo(quiet, "first")
	echo(sender, "first")
	kill()
	harness.WaitFor(f.T, "the agent to give up", func() bool { return strings.Contains(agent.Log(), "server is down") })
	sender.send(ws.OpText, "queued")
	newcomer := f.dial("new") // the only agent still gets this room
	newcomer.send(ws.OpText, "handshake")

	kill = second.start(f)
	f.startAgent(second.url())
	newcomer.expect(ws.OpText, "second: handshake")
	sender.expectClose(1012, "The room moved")
	echo(quiet, "second")
	for i := range 8 {
		echo(f.dial(fmt.Sprint("room-", i)), "second")
	}

	first.start(f)
	kill()
	harness.WaitFor(f.T, "the first agent's return", func() bool { return strings.Contains(agent.Log(), "taking new rooms again") })
	echo(f.dial("last"), "first")
}

func (f agentFixture) testBusyShutdown() {
	var received eventlog.Log[string]
	first, second := f.newEchoServer("first", &received), f.newEchoServer("second", &received)
	first.start(f)
	second.start(f)
	agent := f.startAgent(first.url())
	client := f.dial("lobby")
	client.send(ws.OpText, "0")
	client.expect(ws.OpText, "first: 0")
	f.startAgent(second.url())
	stop := harness.RunEvery(f.T, time.Millisecond, func(n int) {
		_ = wsutil.WriteClientText(client.conn, fmt.Append(nil, n)) // the reads below detect a closed connection
	})
	defer stop()
	for reply := ""; !strings.HasPrefix(reply, "second"); {
		var op ws.OpCode
		if op, reply = client.receive(); op != ws.OpText {
			f.Fatalf("received %q with opcode %d", reply, op)
		} else if reply == "first: 20" {
			agent.Terminate()
		}
	}
	for n, end := 0, len(received.All()); n < end; n++ {
		if got := harness.WaitNext(f.T, "a message", &received); got != fmt.Sprint(n) {
			f.Fatalf("the servers received %q, want %d", got, n)
		}
	}
}
