package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// contest is one row of the benchmark `peers`: a load, the servers that run it, the metric, and the result that Trunkline aims for.
type contest struct {
	name, work string
	metric     *metric
	target     float64 // for the ratio to the best peer, unless absolute is set; or noTarget
	absolute   bool    // whether target is in the unit of the metric
	load       contestLoad
	lineup     lineup
}

// noTarget is the value of contest.target for a contest that is measured, but has no result to aim for.
const noTarget = 0

type contestLoad struct {
	conns, window positiveInt
	size          int
	rate          float64
	tls           bool
	curves        []tls.CurveID
}

// lineup describes the servers of a contest: the programs that must be installed, and a function that returns the comparisons to run.
type lineup struct {
	programs []string // must be installed
	entries  func(*peersCommand, contestLoad) []entry
}

// entry is one comparison in a contest: the row that measures Trunkline with one kind of client, and the rows of the servers that it is
// compared to. Several entries can share those servers' rows.
type entry struct {
	clients string
	ours    *row
	peers   []*row
	peer    string // names the peer if its row's name does not
}

var contests = []contest{
	{"echo-tls", "Echo of 64 bytes, TLS", cpuMetric, 0.5, false, contestLoad{conns: 100, window: 1, size: 64, tls: true}, echoLineup},
	{"tick", "Rooms of ten, 30 ticks/s", cpuMetric, 0.75, false, contestLoad{conns: 300}, tickLineup},
	{"tick-tls", "Rooms of ten, 30 ticks/s, TLS", cpuMetric, 0.7, false, contestLoad{conns: 300, tls: true}, tickLineup},
	{"game", "Game, 20 messages/s", cpuMetric, 0.8, false, contestLoad{conns: 500, rate: 20, size: 64}, echoLineup},
	{"game-tls", "Game, 20 messages/s, TLS", cpuMetric, 0.7, false, contestLoad{conns: 500, rate: 20, size: 64, tls: true}, echoLineup},
	{"echo-1k", "Echo of 1 KiB", cpuMetric, 1, false, contestLoad{conns: 1000, window: 8, size: 1024}, echoLineup},
	{"request", "HTTP request to a room", cpuMetric, 2, false, contestLoad{conns: 100, window: 1, size: 64}, requestLineup},
	{"static", "File of 4 KiB, HTTP/2", cpuMetric, 3, false, contestLoad{conns: 1, window: 32, size: 4096}, staticLineup},
	{"join-tls", "Join with a TLS ticket", cpuMetric, 1.1, false, contestLoad{conns: 1000, tls: true, curves: browserCurves}, joinLineup},
	// A node prefers a post-quantum key exchange, which nginx lacks before OpenSSL 3.5.
	{"join-x25519", "The same, X25519 only", cpuMetric, 1.1, false, contestLoad{conns: 1000, tls: true, curves: []tls.CurveID{tls.X25519}}, joinLineup},
	{"link", "Two nodes, under load", cpuMetric, 1.4, false, contestLoad{conns: 100, window: 8, size: 64}, linkLineup},
	{"link-single", "Two nodes, one message", cpuMetric, noTarget, false, contestLoad{conns: 1, window: 1, size: 64}, linkLineup},
	{"udp", "UDP datagrams", cpuMetric, noTarget, false, contestLoad{conns: 100, window: 8, size: 64}, datagramLineup},
	{"broadcast", "Broadcast of 256 bytes", rateMetric, 1.1, false, contestLoad{conns: 1000, window: 4, size: 256}, broadcastLineup},
	{"js", "JavaScript echo", rateMetric, 1.5, false, contestLoad{conns: 100, window: 8}, scriptLineup},
	{"memory", "Idle client", memoryMetric, 6, true, contestLoad{conns: 5000}, residentLineup},
	{"memory-tls", "Idle client, TLS", memoryMetric, 1, false, contestLoad{conns: 5000, tls: true}, residentLineup},
	{"memory-udp", "Idle UDP client", memoryMetric, noTarget, false, contestLoad{conns: 3000}, idleLineup("udp-datagrams")},
	{"memory-quic", "Idle QUIC client", memoryMetric, 60, true, contestLoad{conns: 3000}, idleLineup("quic")},
	{"memory-webtransport", "Idle WebTransport client", memoryMetric, 80, true, contestLoad{conns: 3000}, idleLineup("webtransport")},
}

func contestNames(separator string) string {
	var names []string
	for _, c := range contests {
		names = append(names, c.name)
	}
	return strings.Join(names, separator)
}

var (
	echoLineup      = lineup{[]string{"haproxy", "nginx"}, (*peersCommand).echoEntries}
	tickLineup      = lineup{[]string{"haproxy", "nginx"}, (*peersCommand).tickEntries}
	residentLineup  = lineup{[]string{"haproxy", "nginx"}, (*peersCommand).residentEntries}
	requestLineup   = lineup{[]string{"nginx"}, (*peersCommand).requestEntries}
	staticLineup    = lineup{[]string{"nginx"}, (*peersCommand).staticEntries}
	joinLineup      = lineup{[]string{"nginx"}, (*peersCommand).joinEntries}
	broadcastLineup = lineup{[]string{natsServer.name}, (*peersCommand).broadcastEntries}
	scriptLineup    = lineup{[]string{"node"}, (*peersCommand).scriptEntries}
	linkLineup      = lineup{nil, (*peersCommand).linkEntries}
	datagramLineup  = lineup{nil, (*peersCommand).datagramEntries}
)

// The kinds of client. Each runs with a backend of its own protocol.
const (
	nativeClients  = "native"
	hathoraClients = "hathora"
	httpClients    = "http"
)

// webSocket returns the WebSocket transport for native or Hathora clients, with TLS if the load asks for it. HAProxy and nginx are
// measured with the Hathora transport, whose messages are plain WebSocket messages.
func (l contestLoad) webSocket(clients string) transport {
	names := map[string][2]string{nativeClients: {"ws", "wss"}, hathoraClients: {"hathora", "hathora-tls"}}[clients]
	if l.tls {
		return transportNamed(names[1])
	}
	return transportNamed(names[0])
}

func (c *peersCommand) appRow(nodes int, tr transport, backend backendCommand, measure measureFunc) *row {
	backend.Native = !tr.isHathora
	return c.clusterRow(tr.name, nodes, false, onApp(tr, backend, measure))
}

// webSocketEntries returns one comparison for each selected kind of client: a single node over WebSocket against the given other servers.
func (c *peersCommand) webSocketEntries(l contestLoad, backend backendCommand, measure measureFunc, peers ...*row) []entry {
	var entries []entry
	for _, clients := range c.Clients {
		entries = append(entries, entry{clients: clients, ours: c.appRow(1, l.webSocket(clients), backend, measure), peers: peers})
	}
	return entries
}

func (c *peersCommand) echo(l contestLoad) measureFunc {
	echo := echoCommand{loadFlags: loadFlags{l.size, c.timingFlags}, PerRoom: 10, Window: l.window, Rate: l.rate}
	echo.Conns = l.conns
	return echo.measureLoad
}

func (c *peersCommand) idle(l contestLoad, wait time.Duration) *idleCommand {
	return &idleCommand{commonFlags: commonFlags{Conns: l.conns}, Duration: wait, Profile: c.Profile}
}

func (c *peersCommand) echoEntries(l contestLoad) []entry {
	return c.webSocketEntries(l, backendCommand{}, c.echo(l), proxyRows(l.webSocket(hathoraClients), c.echo(l))...)
}

func (c *peersCommand) requestEntries(l contestLoad) []entry {
	ours := c.appRow(1, requestTransport, backendCommand{}, c.echo(l))
	return []entry{{clients: httpClients, ours: ours, peers: []*row{nginx.row(requestTransport, c.echo(l))}}}
}

func (c *peersCommand) residentEntries(l contestLoad) []entry {
	// Measure each server's resident memory after an idle time of twice c.Duration, by default 2 s as in the benchmark `idle`. The wait is
	// needed because a node takes over a second to return the garbage of the logins.
	measure := c.idle(l, 2*c.Duration).measureResident
	return c.webSocketEntries(l, backendCommand{}, measure, proxyRows(l.webSocket(hathoraClients), measure)...)
}

func (c *peersCommand) broadcastEntries(l contestLoad) []entry {
	fanout := fanoutCommand{commonFlags: commonFlags{Conns: l.conns}, loadFlags: loadFlags{l.size, c.timingFlags}, Window: l.window}
	return c.webSocketEntries(l, backendCommand{Broadcast: true}, fanout.measure, natsRow(fanout.measure))
}

func (c *peersCommand) linkEntries(l contestLoad) []entry {
	var entries []entry
	for _, clients := range c.Clients {
		tr := l.webSocket(clients)
		entries = append(entries, entry{clients, c.appRow(2, tr, backendCommand{}, c.echo(l)), []*row{c.appRow(1, tr, backendCommand{}, c.echo(l))}, "one node"})
	}
	return entries
}

func (c *peersCommand) datagramEntries(l contestLoad) []entry {
	over := func(name string) *row { return c.appRow(1, transportNamed(name), backendCommand{}, c.echo(l)) }
	return []entry{{nativeClients, over("udp-datagrams"), []*row{over("quic-datagrams")}, "QUIC datagrams"}}
}

// idleLineup returns a lineup that measures a node's memory with idle clients on the given transport, after a forced garbage collection
// as in the benchmark `idle`. It has no other server, because none serves these transports.
func idleLineup(transport string) lineup {
	return lineup{nil, func(c *peersCommand, l contestLoad) []entry {
		return []entry{{clients: nativeClients, ours: c.appRow(1, transportNamed(transport).idle(), backendCommand{}, c.idle(l, c.Duration).measure)}}
	}}
}

func (c *peersCommand) scriptEntries(l contestLoad) []entry {
	ours := c.binaryRow("js", func(ctx context.Context, e *environment, binary string) (sample, error) {
		return c.runScript(ctx, e, l, "trunkline", binary)
	})
	peer := &row{Name: "socket.io", measure: func(ctx context.Context, e *environment) (sample, error) {
		return c.runScript(ctx, e, l, "socket.io", binaryPath(c.Binary))
	}}
	return []entry{{clients: nativeClients, ours: ours, peers: []*row{peer}}}
}

// runScript runs the JavaScript benchmark once in Node.js against one server, and returns the message rate, CPU time and latency
// percentiles that the script prints.
func (c *peersCommand) runScript(ctx context.Context, e *environment, l contestLoad, server, binary string) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout+c.Warmup+c.Duration)
	defer cancel()

	const jitWarmup = time.Second
	p, err := e.group.Start(ctx, subprocess.Command{Name: c.Script, Path: "node", WaitReady: true, Args: []string{
		c.Script, "--server", server, "--binary", binary, "--warmup", fmt.Sprint((jitWarmup + c.Warmup).Milliseconds()),
		"--duration", fmt.Sprint(c.Duration.Milliseconds()), fmt.Sprint(l.conns), fmt.Sprint(l.window),
	}})
	if err != nil {
		return sample{}, err
	}

	var r struct{ Rate, ServerMicros, NodeMicros, P50Millis, P99Millis float64 }
	if err := json.Unmarshal([]byte(p.ReadyLine()), &r); err != nil {
		return sample{}, fmt.Errorf("decode the output of %s: %w", c.Script, err)
	}
	return sample{PerSecond: r.Rate, CPUMicros: r.ServerMicros + r.NodeMicros, P50Micros: 1e3 * r.P50Millis, P99Micros: 1e3 * r.P99Millis}, nil
}
