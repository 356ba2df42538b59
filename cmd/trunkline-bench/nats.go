package main

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
)

// natsServer describes how to configure and start NATS with WebSockets. NATS also requires a port for TCP clients, so it gets a free one
// on loopback.
var natsServer = program{"nats-server", `listen: "127.0.0.1:-1"
websocket { listen: "{{.Listen}}", no_tls: true }
`, []string{"-c", configFile}}

// natsTransport connects clients to NATS over WebSocket. They publish each message to one subject, to which they all subscribe.
var natsTransport = transport{name: "nats", dial: (*target).dialWebSocket, nats: true}

func natsRow(measure measureFunc) *row {
	return targetRow(natsServer.name, measure, func(ctx context.Context, e *environment) (*target, error) {
		return natsServer.start(ctx, e, natsTransport, "")
	})
}

const crlf = "\r\n"

// subscribeNATS sends the NATS commands that connect and subscribe to the benchmark's subject. It does not wait for the server, because
// the broadcast workload sends probes until every client receives them.
func (c *conn) subscribeNATS() error {
	return c.write([]byte(`CONNECT {"verbose":false}` + crlf + "SUB r 1" + crlf))
}

func (c *conn) queueNATS(message []byte) {
	c.out = fmt.Appendf(c.out, "PUB r %d\r\n%s\r\n", len(message), message)
}

// parseNATS consumes the complete NATS commands in c.unread. It passes each message to handle, answers pings and skips INFO lines.
func (c *conn) parseNATS(handle func(message []byte) error) error {
	for {
		line, rest, complete := bytes.Cut(c.unread, []byte(crlf))
		if !complete {
			return nil
		}

		var err error
		if size, ok := bytes.CutPrefix(line, []byte("MSG r 1 ")); ok {
			var n int
			if n, err = strconv.Atoi(string(size)); err != nil || n < 0 || n > maxMessage {
				return fmt.Errorf("invalid message size from NATS: %q", line)
			} else if len(rest) < n+len(crlf) {
				return nil
			}
			err = handle(rest[:n])
			rest = rest[n+len(crlf):]
		} else if string(line) == "PING" {
			err = c.write([]byte("PONG" + crlf))
		} else if !bytes.HasPrefix(line, []byte("INFO ")) {
			err = fmt.Errorf("unexpected line from NATS: %q", line)
		}
		if err != nil {
			return err
		}
		c.unread = rest
	}
}
