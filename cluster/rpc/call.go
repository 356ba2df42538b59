// Package rpc carries calls between nodes, as HTTP/2 requests on connections of the node port.
//
// A [Method] defines the name of a call and the types of its request and response. Values are encoded as JSON, except
// []byte, which is sent unchanged. A handler's [Error] keeps its code, so errors.Is works across nodes. If a call fails in
// transit, its error wraps either [ErrNotSent] or [ErrUnknown].
//
// The package never retries a call that a handler may have seen. It rejects an oversized body before allocating any memory.
// A join connection can call only methods marked with Join, and has lower limits on request size and concurrency.
//
// [Server.Serve] owns the handlers of its connection and waits for them. [Client.Run] owns one goroutine per connection.
// The readers and writers of net/http stop when their connection closes.
package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
)

// Method describes one kind of call between nodes: its name, the types of its request and response, and options for its connection, time
// limit and errors. Use struct{} for an empty request or response.
type Method[Req, Resp any] struct {
	Name string
	// Bulk marks a method with large responses. Its calls use a second connection, so they cannot delay a lease renewal.
	// Large requests of any method use that connection too.
	Bulk bool
	// Join allows nodes that are not yet members to call the method. Each call uses its own connection of kind
	// nodeport.Join.
	Join bool
	// Fresh gives each call its own connection, for a caller that suspects that the shared connection has stalled.
	Fresh bool
	// ExtraTime is added to the limit on the handler's time, which is otherwise one minute.
	ExtraTime time.Duration
	// Failures, if not nil, makes the handler's error travel as a successful response: a JSON string with its text, or "" for no error.
	// Resp must be struct{}. The caller gets the error as a [Failure], in which errors.Is recognizes the errors that this map has codes for.
	Failures map[Code]error
}

// Raw is a method that sends its request and response as bytes, without JSON encoding.
type Raw = Method[[]byte, []byte]

const (
	timeoutHeader = "Rpc-Timeout" // request header with the time until the caller's deadline
	errorHeader   = "Rpc-Error"   // response header with the error code; the body holds the error text
)

// Call calls m on a node and waits for the response. It reuses a connection to the node if it can, and otherwise dials addr. If a shared
// connection breaks before the request is sent, Call tries a new one, up to three attempts in all. An empty nodeID accepts any node at
// addr. The handler inherits the deadline and the cancellation of ctx.
func (m Method[Req, Resp]) Call(ctx context.Context, c *Client, addr, nodeID string, req Req) (resp Resp, err error) {
	var failure failureResponse
	var out any = &resp
	if m.Failures != nil {
		out = &failure
	}
	if err := c.finishCall(m.Name, addr, nodeID, m.send(ctx, c, addr, nodeID, req, out)); err != nil {
		return resp, err
	}
	return resp, failure.toError(m.Failures)
}

func (m Method[Req, Resp]) send(ctx context.Context, c *Client, addr, nodeID string, req Req, out any) error {
	body, err := encode(req, MaxBody)
	if err != nil {
		return err
	}

	if m.Join || m.Fresh {
		kind := nodeport.Control
		if m.Join {
			kind = nodeport.Join
		}
		conn, err := c.ownConn(ctx, addr, nodeID, kind)
		if err != nil {
			return wrapNotSent(err)
		}
		defer conn.close(nil)
		return conn.roundTrip(ctx, m.Name, body, out)
	}

	for attempt := 1; ; attempt++ {
		conn, err := c.sharedConn(ctx, addr, nodeID, m.Bulk || len(body) > bulkThreshold)
		if err != nil {
			return wrapNotSent(err)
		}
		err = conn.roundTrip(ctx, m.Name, body, out)
		// errConnLost means that the connection broke before the request was sent, so a retry cannot run the handler twice.
		if !errors.Is(err, errConnLost) || attempt == maxAttempts {
			return err
		}
	}
}

// sharedConn returns the regular or bulk connection that calls to a node share, dialing if necessary and waiting until it is ready.
// Concurrent callers share one dial, which continues even if their contexts end.
func (c *Client) sharedConn(ctx context.Context, addr, nodeID string, bulk bool) (*clientConn, error) {
	key := connKey{nodeID: nodeID, bulk: bulk}
	if nodeID == "" {
		key.addr = addr
	}

	c.mu.Lock()
	conn := c.conns[key]
	if conn == nil || conn.ctx.Err() != nil {
		maps.DeleteFunc(c.conns, func(_ connKey, old *clientConn) bool { return old.ctx.Err() != nil })
		conn = c.connect(func(ctx context.Context) (net.Conn, error) { return c.dialer.Dial(ctx, addr, nodeID, nodeport.Control) })
		c.conns[key] = conn
	}
	c.mu.Unlock()
	return conn, conn.waitReady(ctx)
}

func (c *clientConn) waitReady(ctx context.Context) error {
	select {
	case <-c.ready:
		return nil
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// finishCall counts a call as sent, and returns nil if err is nil. Otherwise it counts a failure, and wraps err with the method and target.
func (c *Client) finishCall(method, addr, nodeID string, err error) error {
	c.Stats.Sent.Add(1)
	if err == nil {
		return nil
	}
	c.Stats.Failed.Add(1)
	if nodeID == "" {
		return fmt.Errorf("call %s at %s: %w", method, addr, err)
	}
	return fmt.Errorf("call %s on node %s: %w", method, nodeID, err)
}

// roundTrip waits for room in the connection's byte budget, sends one request with the time left in ctx, and decodes the response into out.
// A failure in transit wraps ErrUnknown if sending had started. Otherwise it wraps ErrNotSent, and closes the connection unless ctx ended.
func (c *clientConn) roundTrip(ctx context.Context, method string, body []byte, out any) error {
	size := int64(len(body))
	if err := c.budget.Acquire(ctx, budgetCost(size)); err != nil {
		return wrapNotSent(err)
	}
	defer c.budget.Release(budgetCost(size))

	pending := &requestBody{data: bytes.NewReader(body)}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://node/"+method, pending)
	if err != nil {
		return wrapNotSent(err)
	}
	req.ContentLength = size
	if deadline, ok := ctx.Deadline(); ok {
		req.Header.Set(timeoutHeader, time.Until(deadline).String())
	}

	resp, err := c.http.RoundTrip(req)
	switch {
	case err == nil:
		return readResponse(resp, out)
	case !pending.tryCancel():
		// Sending had started, so the handler may have run. In the cases below, tryCancel has ensured that the body is never sent.
		return wrapUnknown(err)
	case ctx.Err() != nil:
		return wrapNotSent(ctx.Err())
	default:
		c.close(err)
		return wrapNotSent(fmt.Errorf("%w: %w", errConnLost, err))
	}
}

// requestBody is the reader of a request's body. It tracks whether sending has started, which distinguishes ErrNotSent from ErrUnknown. A
// handler runs only after the end of the body has arrived, so an unread body never reaches a handler.
type requestBody struct {
	data    io.Reader
	claimed atomic.Bool // set by the first Read or by tryCancel
	started bool        // whether sending has started; used only by Read
}

func (b *requestBody) Read(p []byte) (int, error) {
	if !b.started && b.claimed.Swap(true) {
		return 0, ErrNotSent
	}
	b.started = true
	return b.data.Read(p)
}

// tryCancel prevents the body from being sent. It returns false if sending has already started.
func (b *requestBody) tryCancel() bool { return !b.claimed.Swap(true) }

func readResponse(resp *http.Response, out any) error {
	defer resp.Body.Close()
	if resp.ContentLength > MaxBody {
		return wrapUnknown(fmt.Errorf("read response: body has %d bytes, limit is %d", resp.ContentLength, MaxBody))
	}
	body, err := readBody(resp.Body, resp.ContentLength)
	if err != nil {
		return wrapUnknown(err)
	}

	if resp.StatusCode != http.StatusOK {
		return &Error{Code: Code(resp.Header.Get(errorHeader)), Text: truncate(string(body))}
	}
	if failure, ok := out.(*failureResponse); ok {
		failure.code = Code(resp.Header.Get(errorHeader))
		out = &failure.text
	}
	if err := decode(body, out); err != nil {
		return wrapUnknown(fmt.Errorf("decode response: %w", err))
	}
	return nil
}

// readBody reads and returns a body, and fails unless it has exactly the declared length. A body without a declared length must be empty.
func readBody(r io.Reader, length int64) ([]byte, error) {
	body := make([]byte, max(length, 0))
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, fmt.Errorf("read body: %w", err)
	}
	switch _, err := io.ReadFull(r, make([]byte, 1)); err {
	case io.EOF:
		return body, nil
	case nil:
		return nil, errors.New("read body: body exceeds its declared length")
	default:
		return nil, fmt.Errorf("read body: %w", err)
	}
}

func encode(v any, limit int) (body []byte, err error) {
	body, raw := v.([]byte)
	if !raw {
		body, err = json.Marshal(v)
	}
	if len(body) > limit {
		return nil, fmt.Errorf("%w: %d bytes (limit %d)", ErrTooLarge, len(body), limit)
	}
	return body, err
}

func decode(body []byte, out any) error {
	if raw, ok := out.(*[]byte); ok {
		*raw = body
		return nil
	}
	return json.Unmarshal(body, out)
}

// budgetCost returns a request's share of connBudget, which is its size in bytes. An empty request costs 1, so that Serve can wait for all
// handlers by acquiring the whole budget.
func budgetCost(size int64) int64 { return max(size, 1) }
