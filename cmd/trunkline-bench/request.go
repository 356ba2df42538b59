package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

// requestTransport sends each message as the body of an HTTP request, on a connection that stays open.
var requestTransport = transport{name: "http", dial: (*target).dialClientPort, baseline: "http", requests: true}

type requestsCommand struct {
	commonFlags
	loadFlags
	PerRoom positiveInt `default:"10" help:"Number of connections per room."`
}

func (c *requestsCommand) Run(ctx context.Context, out io.Writer) error {
	if err := requestTransport.checkSize(c.Size); err != nil {
		return err
	}
	echo := echoCommand{commonFlags: c.commonFlags, loadFlags: c.loadFlags, PerRoom: c.PerRoom, Window: 1}
	rows := append(c.appRows(requestTransport, backendCommand{Native: true}, echo.measure), proxyRows(requestTransport, echo.measure, caddy)...)
	return c.run(ctx, out, append(rows, baselineRow(requestTransport, false, echo.measure)))
}

// echoRequest answers an HTTP request with the request's own body. It is the handler behind the node, the proxies and the baseline server.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // the client detects a lost response
}

// requestStart returns the start of a POST to a room with a bearer token, up to the value of its Content-Length. If token is empty, it uses
// a filler of a token's size, so that all servers read the same number of bytes.
func requestStart(room, token string) []byte {
	const tokenSize = 380
	return fmt.Appendf(nil, "POST /room/%s/echo HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: ",
		cmp.Or(room, "none"), cmp.Or(token, string(bytes.Repeat([]byte("x"), tokenSize))))
}

func (c *conn) queueRequest(body []byte) {
	c.out = strconv.AppendInt(append(c.out, c.requestStart...), int64(len(body)), 10)
	c.out = append(append(c.out, "\r\n\r\n"...), body...)
}

// parseResponses consumes each complete HTTP response in c.unread, and calls handle with its body. It fails on a response without the
// status 200 or without a Content-Length.
func (c *conn) parseResponses(handle func(body []byte) error) error {
	for {
		head, rest, complete := bytes.Cut(c.unread, []byte("\r\n\r\n"))
		if !complete {
			return nil
		}

		_, length, _ := bytes.Cut(head, []byte("ength: ")) // HAProxy writes the names of headers in lower case
		length, _, _ = bytes.Cut(length, []byte("\r"))
		n, err := strconv.Atoi(string(length))
		if err != nil || !bytes.HasPrefix(head, []byte("HTTP/1.1 200 ")) {
			return fmt.Errorf("unexpected response: %q", c.unread)
		} else if len(rest) < n {
			return nil
		}

		c.unread = rest[n:]
		if err := handle(rest[:n]); err != nil {
			return err
		}
	}
}
