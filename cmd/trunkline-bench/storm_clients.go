package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
)

// allBackLabel is the text that stormClientsCommand prints before the number of microseconds that all its clients took to reconnect.
const allBackLabel = "microseconds until all were back:"

// stormClientsCommand joins rooms with many clients, breaks their connections and prints "ready". After a line on standard input, all
// clients resume their sessions at once, and it prints how long they took. They keep no TLS tickets, so each handshake is a full one.
type stormClientsCommand struct {
	Addr   string `arg:""`
	App    string `arg:""`
	CAFile string `arg:""`
	Conns  int    `arg:""`
}

func (c *stormClientsCommand) Run(ctx context.Context, out io.Writer) error {
	clients, err := c.joinAndBreak(ctx)
	if err != nil {
		return err
	}

	// Lower this process's CPU priority, so that its handshakes do not delay the players, who share its CPU.
	if err := lowerPriority(); err != nil {
		return err
	}
	fmt.Fprintln(out, "ready")
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return err
	}
	go exitWithParent(ctx)

	start := time.Now()
	back := make(chan struct{}, len(clients))
	for _, client := range clients {
		notify := sync.OnceFunc(func() { back <- struct{}{} })
		client.cfg.OnConnected = func(sdk.Connected) { notify() }
		go client.run(ctx, true) // ends with the process
	}

	timeout := time.After(recoveryTimeout)
	for n := range clients {
		select {
		case <-back:
		case <-timeout:
			return fmt.Errorf("only %d of %d clients are back after %v", n, len(clients), recoveryTimeout)
		}
	}

	fmt.Fprintln(out, allBackLabel, time.Since(start).Microseconds())
	<-ctx.Done() // closing the connections would add to the node's load
	return nil
}

// joinAndBreak creates users and rooms, joins all clients over TLS, and then closes their connections. It returns the clients, which now
// have a session in a room but no connection.
func (c *stormClientsCommand) joinAndBreak(ctx context.Context) ([]*lightClient, error) {
	trust, err := clientTLS(c.CAFile, "localhost")
	if err != nil {
		return nil, err
	}
	t := newTarget(&server{clientAddr: c.Addr}, transportNamed("ws"), c.App)
	if err := t.ensureUsersAndRooms(ctx, stormPerRoom, (c.Conns+stormPerRoom-1)/stormPerRoom); err != nil {
		return nil, err
	}

	clients := make([]*lightClient, c.Conns)
	var serving sync.WaitGroup
	defer serving.Wait()
	conns, err := openAll(ctx, c.Conns, func(ctx context.Context, i int) (*conn, error) {
		clients[i] = newLightClient(sdk.ClientConfig{
			Addrs: []string{"wss://" + c.Addr}, TLS: trust, App: c.App, Room: t.rooms[i/stormPerRoom], Token: t.tokens[i%stormPerRoom],
			OnDisconnected: func(error) {},
		})
		conn, err := clients[i].connect(ctx, "wss://"+c.Addr, false)
		if err == nil {
			serving.Go(func() { _ = clients[i].serve(conn) }) // answers heartbeats
		}
		return conn, err
	})
	closeAll(conns)
	return clients, err
}
