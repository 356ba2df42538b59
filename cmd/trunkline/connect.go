package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

type connectCommand struct {
	adminFlags
	devAppFlag
	Room      string          `arg:"" help:"Name or ID of the room, such as 'lobby'. The room is created if it does not exist."`
	URL       []string        `name:"url" help:"Node URLs to connect to (ws, wss, tcp, tls or quic). Default: URLs discovered through --admin." placeholder:"URL"`
	CA        string          `name:"ca" help:"PEM file with additional CA certificates to trust. Default: the 'trunkline dev' CA, unless --url is set." placeholder:"FILE"`
	TokenFile string          `help:"File (mode 0600) with a user token. If omitted, the command requests a token through --admin." placeholder:"FILE"`
	User      string          `help:"User ID to connect as when --token-file is omitted. Default: a new anonymous user." placeholder:"ID"`
	Timeout   server.Duration `help:"Timeout for joining the room. The same timeout applies to messages still undelivered when standard input ends." placeholder:"TIME" default:"10s" zero:"invalid"`
	Wait      server.Duration `help:"Time to wait for replies after standard input ends." placeholder:"TIME" default:"1s"`
}

const maxLineBytes = 1 << 20

func (c *connectCommand) Run(ctx context.Context, w *cli, nodes []*admin.Client, app appID) error {
	ctx, cancel := w.signalContext(ctx)
	defer cancel()
	cfg, err := c.clientConfig(ctx, w, nodes, app)
	if err != nil {
		return err
	}

	connected := make(chan struct{}, 1)
	reported := "" // last gap warning printed, used to suppress duplicates
	cfg.OnMessage = func(data []byte) {
		reported = ""
		_, _ = fmt.Fprintln(w.stdout, escapeForTerminal(data))
	}
	cfg.OnConnected = func(at sdk.Connected) {
		_, _ = fmt.Fprintf(w.stderr, "connected to %s at %s\n", escapeForTerminal([]byte(c.Room)), at.Addr)
		chans.Wake(connected)
	}
	cfg.OnGap = func(g sdk.Gap) {
		if words := describeGap(g); words != reported {
			reported = words
			_, _ = fmt.Fprintf(w.stderr, "messages may be missing: %s\n", words)
		}
	}
	cfg.OnWaiting = func(reason wire.WaitReason) { _, _ = fmt.Fprintln(w.stderr, describeWait(reason)) }
	cfg.Log = slog.New(slog.NewTextHandler(w.stderr, &slog.HandlerOptions{ReplaceAttr: dropTimeAndLevel}))

	client, err := sdk.NewClient(cfg)
	if err != nil {
		return usageError{err}
	}
	ended := make(chan error, 1)
	go func() { ended <- client.Run(ctx) }()

	select {
	case <-connected:
	case err := <-ended:
		return c.wrapClientError(ctx, err)
	case <-time.After(c.Timeout.Duration()):
		cancel()
		<-ended
		return fmt.Errorf("connect to room %s: timed out after %s; check with 'trunkline backends' that the app has a backend", c.Room, c.Timeout)
	}
	return c.relayInput(ctx, cancel, client, w.stdin, ended)
}

// relayInput sends each line from in to the room until the input ends or the client stops. After the last line, it keeps the client running
// for c.Wait so that replies can arrive, and then stops it. It returns the error of sendLines, or the client's from the channel ended.
func (c *connectCommand) relayInput(ctx context.Context, cancel context.CancelFunc, client *sdk.Client, in io.Reader, ended <-chan error) error {
	typed := make(chan error, 1)
	go func() { typed <- c.sendLines(ctx, client, in) }()
	select {
	case err := <-ended:
		return c.wrapClientError(ctx, err)
	case err := <-typed:
		switch {
		case ctx.Err() != nil || errors.Is(err, sdk.ErrGone):
			return c.wrapClientError(ctx, <-ended)
		case err != nil:
			return err
		}
	}

	select {
	case <-time.After(c.Wait.Duration()):
		cancel()
		return c.wrapClientError(ctx, <-ended)
	case err := <-ended:
		return c.wrapClientError(ctx, err)
	}
}

// dropTimeAndLevel is a slog ReplaceAttr function that removes the time and the level from log lines, for interactive use.
func dropTimeAndLevel(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
		return slog.Attr{}
	}
	return a
}

// wrapClientError adds the room name to the client's final error. It returns nil if err is nil, or if the client stopped because ctx was
// canceled.
func (c *connectCommand) wrapClientError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("connect to room %s: %w", c.Room, err)
}

// sendLines sends each input line as one message, and waits for acknowledgements whenever the client's buffer is full. A line above 1 MiB
// is an error. After the last line, it fails unless the backend acknowledges all messages within --timeout.
func (c *connectCommand) sendLines(ctx context.Context, client *sdk.Client, in io.Reader) error {
	lines := bufio.NewScanner(usertext.NewReader(in))
	lines.Buffer(make([]byte, 0, 4<<10), maxLineBytes)
	for lines.Scan() {
		err := client.Send(lines.Bytes())
		if errors.Is(err, sdk.ErrFull) && client.Flush(ctx) == nil {
			err = client.Send(lines.Bytes())
		}
		if err != nil {
			return fmt.Errorf("send message: %w", err)
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("read standard input: a line exceeds the limit of %d bytes; split it", maxLineBytes)
	} else if err != nil {
		return fmt.Errorf("read standard input: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, c.Timeout.Duration())
	defer cancel()
	if err := client.Flush(ctx); err != nil {
		return fmt.Errorf("wait for the backend to acknowledge messages: %w; check the backend or increase --timeout", err)
	}
	return nil
}

func describeWait(reason wire.WaitReason) string {
	if reason == wire.NotWaiting {
		return "the room runs again"
	}
	return "the room is waiting: " + reason.Text()
}

func describeGap(g sdk.Gap) string {
	text := "the connection to the backend was interrupted"
	if g.From > 0 {
		text = fmt.Sprintf("numbers %d to %d", g.From, g.To)
	}
	if g.Lost > 0 {
		text += fmt.Sprintf(", and %d sent messages may not have arrived", g.Lost)
	}
	return text
}
