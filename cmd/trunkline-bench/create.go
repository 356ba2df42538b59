package main

import (
	"context"
	"io"
	"time"
)

type createCommand struct {
	commonFlags
	protocolFlags
}

func (c *createCommand) Run(ctx context.Context, out io.Writer) error {
	var rows []*row
	for _, tr := range c.transports() {
		rows = append(rows, c.appRows(tr, backendCommand{Native: c.Native}, c.measure)...)
	}
	return c.run(ctx, out, rows)
}

// measure warms the target up, and then has each client log in, create a room and join it. It returns the rate of these sequences and the
// median and 99th percentile of their durations. All connections stay open until the last client has joined.
func (c *createCommand) measure(ctx context.Context, t *target) (sample, error) {
	if err := t.warmUp(ctx, int(c.Conns)); err != nil {
		return sample{}, err
	}

	latencies := newLatencyHistogram()
	var conns []*conn
	result, err := t.measureRate(ctx, func() (_ int64, err error) {
		conns, err = openAll(ctx, int(c.Conns), func(ctx context.Context, i int) (*conn, error) {
			start := time.Now()
			conn, err := t.createAndJoin(ctx)
			latencies.record(i, time.Since(start), 0)
			return conn, err
		})
		return int64(len(conns)), err
	})

	closeAll(conns)
	t.api.HTTPClient.CloseIdleConnections()
	result.P50Micros, result.P99Micros = latencies.percentiles()
	return result, err
}

func (t *target) createAndJoin(ctx context.Context) (*conn, error) {
	token, err := t.api.LoginAnonymous(ctx)
	if err != nil {
		return nil, err
	}
	room, err := t.api.Create(ctx, token, nil)
	if err != nil {
		return nil, err
	}
	return t.connect(ctx, room, token)
}
