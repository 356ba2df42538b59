package websocket

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
	"github.com/trunkline-edge/trunkline/internal/network/ipv6"
)

const (
	// maxResponse limits the bytes that a client reads of a server's response before the first frame, including interim responses.
	maxResponse = 256 << 10
	// maxRefusal limits the size of a Refusal's body, and refusalWait the time for reading it. Many servers send no Content-Length, and leave
	// the connection open.
	maxRefusal  = 16 << 10
	refusalWait = 500 * time.Millisecond
	// acceptSuffix is the constant of RFC 6455 §1.3 that is appended to the client's key to compute Sec-WebSocket-Accept.
	acceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
)

// StatusError is an error that holds the HTTP status of a response that refuses the upgrade.
type StatusError int

func (e StatusError) Error() string {
	return "unexpected HTTP response status: " + strconv.Itoa(int(e))
}

// Refusal is an error that holds the status, the headers and the body of a response that refuses the upgrade. It wraps a StatusError.
type Refusal struct {
	Status int
	Header http.Header // nil if it is malformed
	Body   []byte      // at most the first 16 KiB
}

func (r *Refusal) Error() string { return r.Unwrap().Error() }
func (r *Refusal) Unwrap() error { return StatusError(r.Status) }

// HandshakeError is the error for an invalid response to the WebSocket handshake, which a browser would reject too. It holds the reason.
type HandshakeError string

func (e HandshakeError) Error() string { return "invalid WebSocket handshake: " + string(e) }

// Options are the optional settings of Dial and Upgrade: the request's headers, subprotocols and extensions, how to connect, and whether to
// read the headers and the body of a refusal.
type Options struct {
	Header   http.Header
	Host     string // replaces the URL's host in the header Host
	Protocol string // the subprotocols to offer, separated by commas
	// Extensions is the value of Sec-WebSocket-Extensions to offer. The caller must then check the server's choice in Conn.Header.
	Extensions string
	TLS        *tls.Config
	Addr       string // replaces the host and the port that are dialed, but not the name that TLS verifies
	// ConnectTimeout, if set, limits the TCP connect, but not the TLS and WebSocket handshakes.
	ConnectTimeout time.Duration
	// Dial, if set, opens the TCP connection, without ConnectTimeout.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// ReadRefusal makes Dial and Upgrade read a refusal's headers and up to 16 KiB of its body, for at most 500 ms, and return a *Refusal.
	ReadRefusal bool
}

// Conn is a connection that was upgraded to a WebSocket, with the chosen subprotocol and the response's headers. Read its frames from
// Reader, which may have the first ones already.
type Conn struct {
	net.Conn
	Reader   io.Reader
	Protocol string      // the subprotocol that the server has chosen, if any
	Header   http.Header // of the response
}

// Addr returns the HOST:PORT of a ws or wss URL. The port defaults to 80 for ws, and to 443 for wss.
func Addr(u *url.URL) string {
	port := "80"
	if u.Scheme == "wss" {
		port = "443"
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

// Dial connects to a ws or wss URL, with TLS for wss, and performs the WebSocket handshake. ctx limits the dial and the handshake.
func Dial(ctx context.Context, u *url.URL, o Options) (*Conn, error) {
	if u.Scheme != "ws" && u.Scheme != "wss" {
		return nil, fmt.Errorf("invalid scheme %q: must be ws or wss", u.Scheme)
	}

	if o.Dial == nil {
		o.Dial = fakenet.Dialer(o.ConnectTimeout).DialContext
	}
	nc, err := o.Dial(ctx, "tcp", cmp.Or(o.Addr, Addr(u)))
	if err != nil {
		return nil, err
	}

	if u.Scheme == "wss" { // the first write performs the handshake
		config := cmp.Or(o.TLS, new(tls.Config)).Clone()
		config.ServerName = cmp.Or(config.ServerName, ipv6.WithoutZone(u.Hostname()))
		config.NextProtos = []string{"http/1.1"} // net/http adds h2 to a configuration that it shares
		nc = tls.Client(nc, config)
	}
	return Upgrade(ctx, nc, u, o)
}

// Upgrade performs the client's WebSocket handshake for u on nc, which already has TLS if u needs it, and returns the upgraded connection.
// On failure, or if ctx ends first, it closes nc.
func Upgrade(ctx context.Context, nc net.Conn, u *url.URL, o Options) (*Conn, error) {
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	conn, err := upgrade(nc, u, o)
	inTime := stop()
	if !inTime {
		err = ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return conn, nil
}

func upgrade(nc net.Conn, u *url.URL, o Options) (*Conn, error) {
	var nonce [16]byte
	rand.Read(nonce[:])
	key := base64.StdEncoding.EncodeToString(nonce[:])
	if _, err := nc.Write(request(u, key, o)); err != nil {
		return nil, err
	}

	limited := &io.LimitedReader{R: nc, N: maxResponse}
	r := bufio.NewReader(limited)
	header, err := readResponse(r)
	if err == io.EOF && limited.N == 0 {
		err = HandshakeError("the response is longer than 256 KiB")
	}
	if status, refused := errors.AsType[StatusError](err); refused && o.ReadRefusal {
		_ = nc.SetReadDeadline(time.Now().Add(refusalWait))
		err = readRefusal(int(status), r)
	}
	if err != nil {
		return nil, err
	}

	protocol, err := checkResponse(header, key, o)
	// The reader may have buffered frames that followed the response, so the Conn reads those bytes first.
	early, _ := r.Peek(r.Buffered())
	return &Conn{nc, io.MultiReader(bytes.NewReader(early), nc), protocol, header}, err
}

func request(u *url.URL, key string, o Options) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "GET %s HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n", u.RequestURI(), cmp.Or(o.Host, u.Host))
	fmt.Fprintf(&b, "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n", key)
	if o.Protocol != "" {
		fmt.Fprintf(&b, "Sec-WebSocket-Protocol: %s\r\n", o.Protocol)
	}
	if o.Extensions != "" {
		fmt.Fprintf(&b, "Sec-WebSocket-Extensions: %s\r\n", o.Extensions)
	}
	_ = o.Header.Write(&b) // a buffer never fails
	return append(b.Bytes(), "\r\n"...)
}

// readResponse reads a response with status 101, and returns its header. It skips interim responses, and empty lines before a response. For
// a final status, it returns a StatusError and leaves the header unread, and for anything but HTTP a HandshakeError.
func readResponse(r *bufio.Reader) (http.Header, error) {
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return nil, err
		}
		words := append(strings.Fields(line), "")
		if words[0] == "" {
			continue
		}

		status, err := strconv.Atoi(words[1])
		if err != nil || status < 100 || status > 999 || !strings.HasPrefix(strings.ToUpper(words[0]), "HTTP/") {
			return nil, HandshakeError("the response is not HTTP")
		}
		if status/100 != 1 {
			return nil, StatusError(status)
		}

		header, err := readHeader(r)
		if err != nil || status == http.StatusSwitchingProtocols {
			return header, err
		}
	}
}

// readRefusal reads the headers and up to maxRefusal bytes of the body of a response that refuses the upgrade, and returns them as a
// Refusal. It drops an encoded body that reaches that limit, because a part cannot be decoded. The caller has already read the status line.
func readRefusal(status int, r io.Reader) *Refusal {
	refusal := &Refusal{Status: status}
	line := fmt.Sprintf("HTTP/1.1 %d\r\n", status)
	response, err := http.ReadResponse(bufio.NewReader(io.MultiReader(strings.NewReader(line), r)), nil)
	if err != nil {
		return refusal
	}

	refusal.Header = response.Header
	refusal.Body, _ = io.ReadAll(io.LimitReader(response.Body, maxRefusal))              // the body may end with the deadline or a reset
	if len(refusal.Body) == maxRefusal && refusal.Header.Get("Content-Encoding") != "" { // a part cannot be decoded
		refusal.Body = nil
		refusal.Header.Del("Content-Encoding")
	}
	return refusal
}

// readHeader reads a response's header fields. It ignores empty values and lines without a colon. A continuation line becomes a value of
// its own.
func readHeader(r *bufio.Reader) (http.Header, error) {
	header := http.Header{}
	name := ""
	for {
		line, err := r.ReadString('\n')
		line = strings.TrimRight(line, "\r\n")
		if err != nil || line == "" {
			return header, err
		}

		if line[0] != ' ' && line[0] != '\t' { // otherwise the line continues the previous field
			name, line, _ = strings.Cut(line, ":")
		}
		if value := strings.TrimSpace(line); value != "" {
			header.Add(strings.TrimSpace(name), value)
		}
	}
}

// splitList splits header values at commas, spaces and tabs, and returns all their nonempty elements in one list.
func splitList(lists ...string) []string {
	return strings.FieldsFunc(strings.Join(lists, ","), func(c rune) bool { return c == ',' || c == ' ' || c == '\t' })
}

// checkResponse checks the headers of a server's 101 response against the request, as RFC 6455 §4.1 demands. It returns the subprotocol
// that the server has chosen, and a HandshakeError if a header is missing or wrong.
func checkResponse(header http.Header, key string, o Options) (protocol string, err error) {
	accept := sha1.Sum([]byte(key + acceptSuffix))
	protocol = append(splitList(header.Values("Sec-WebSocket-Protocol")...), "")[0]
	switch {
	case !hasToken(header, "Upgrade", "websocket"):
		err = HandshakeError("the header Upgrade must be websocket")
	case !hasToken(header, "Connection", "upgrade"):
		err = HandshakeError("the header Connection must contain Upgrade")
	case header.Get("Sec-WebSocket-Accept") != base64.StdEncoding.EncodeToString(accept[:]):
		err = HandshakeError("the header Sec-WebSocket-Accept is missing or wrong")
	case header.Get("Sec-WebSocket-Extensions") != "" && o.Extensions == "":
		err = HandshakeError("the server chose an extension that was not offered")
	case protocol != "" && !slices.Contains(splitList(o.Protocol), protocol):
		err = HandshakeError("the server chose a subprotocol that was not offered")
	}
	return protocol, err
}

func hasToken(header http.Header, name, token string) bool {
	return slices.ContainsFunc(splitList(header.Values(name)...), func(value string) bool { return strings.EqualFold(value, token) })
}
