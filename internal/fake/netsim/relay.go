package netsim

import (
	"io"
	"net"
	"sync/atomic"
)

// relay carries a client's data in both directions, with the simulated delay, between its real connection and two pipes. The server reads
// and writes those pipes, so that its deadlines work.
type relay struct {
	input, output      net.Conn // the server's ends of the pipes
	toServer, toClient *delayedConn
	halfClosed         atomic.Bool
	closed             chan struct{}
}

func startRelay(client net.Conn, path func() Path) *relay {
	input, arriving := net.Pipe()
	output, leaving := net.Pipe()
	r := &relay{input: input, output: output, closed: make(chan struct{})}
	r.toServer = newDelayedConn(arriving, path)
	r.toClient = newDelayedConn(client, path)
	go r.send(leaving)
	return r
}

func (r *relay) receive(client net.Conn) {
	_, _ = io.Copy(r.toServer, client) // the server sees any failure as the end of the input
	_ = r.toServer.CloseWrite()
}

func (r *relay) send(leaving net.Conn) {
	_, _ = io.Copy(r.toClient, leaving)
	_ = leaving.Close() // after a failure, this fails the server's next write
	if r.halfClosed.Load() {
		_ = r.toClient.CloseWrite()
	}
	<-r.closed
	_ = r.toClient.Close()
}

func (r *relay) close() {
	r.toClient.interrupt() // send may be waiting for a client that does not read
	_ = r.input.Close()
	_ = r.output.Close()
	close(r.closed)
}
