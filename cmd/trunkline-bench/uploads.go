package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
	"github.com/trunkline-edge/trunkline/sdk"
)

const (
	// uploadHops is the number of processes between client and server: two nodes and an agent, or as many Caddys.
	uploadHops = 3
	megabyte   = 1_000_000
	// chatRate is the number of messages per second, and chatSize their size in bytes, that a WebSocket sends to another room during the
	// uploads, to measure its round trips.
	chatRate = 200
	chatSize = 64
)

var uploadTransport = transport{name: "uploads", baseline: "uploads"}

type uploadsCommand struct {
	runFlags
	Conns     positiveInt `default:"10" help:"Number of parallel uploads."`
	Megabytes positiveInt `default:"500" help:"Size of each upload in MB, within the nodes' default --max-body."`
}

func (c *uploadsCommand) Run(ctx context.Context, out io.Writer) error {
	rows := c.binaryRow("2 nodes and an agent", c.measureNodes).withAgainst()
	if !caddy.skipIfMissing() {
		rows = append(rows, c.caddyRow("caddy, 3 in a chain", false), c.caddyRow("caddy, with TLS between the first two", true))
	}
	return c.run(ctx, out, rows)
}

func (c *uploadsCommand) measureNodes(ctx context.Context, e *environment, binary string) (sample, error) {
	defer e.group.Kill() // nodes that stop together would each wait for the others
	origin, err := e.startBaseline(ctx, uploadTransport, false)
	if err != nil {
		return sample{}, err
	}
	nodes, err := e.startCluster(ctx, binary, 2, false, "--limit-bytes-per-client=0", "--limit-messages-per-client=0")
	if err != nil {
		return sample{}, err
	}

	agent, secret, err := e.startAgent(ctx, nodes, "http://"+origin.clientAddr)
	if err != nil {
		return sample{}, err
	}
	token, err := sdk.IssueToken(secret, sdk.UserToken{User: "uploader"})
	if err != nil {
		return sample{}, err
	}
	return c.measure(ctx, e, proxyChain{nodes.clientAddr, token, [uploadHops]int{nodes.pids[1], nodes.pids[0], agent.PID()}})
}

// caddyRow returns the row that measures uploads through a chain of Caddy proxies. If encrypts is set, TLS covers the hop that stands for
// the link between nodes, which is always encrypted.
func (c *uploadsCommand) caddyRow(name string, encrypts bool) *row {
	return &row{Name: name, measure: func(ctx context.Context, e *environment) (sample, error) { return c.measureCaddys(ctx, e, encrypts) }}
}

func (c *uploadsCommand) measureCaddys(ctx context.Context, e *environment, encrypts bool) (sample, error) {
	origin, err := e.startBaseline(ctx, uploadTransport, false)
	if err != nil {
		return sample{}, err
	}

	chain := proxyChain{addr: origin.clientAddr}
	for hop := uploadHops - 1; hop >= 0; hop-- {
		tr := uploadTransport
		tr.tls = encrypts && hop == 1
		proxy, err := caddy.start(ctx, e, tr, chain.addr)
		if err != nil {
			return sample{}, err
		}
		chain.addr = proxy.clientAddr
		chain.pids[hop] = proxy.pids[0]
		if tr.tls {
			chain.addr = "https://" + chain.addr
		}
	}
	return c.measure(ctx, e, chain)
}

func (c *uploadsCommand) measure(ctx context.Context, e *environment, chain proxyChain) (sample, error) {
	if err := retry(ctx, setupTimeout, func() error { return chain.upload(ctx, 1) }); err != nil {
		return sample{}, err
	}
	chat, err := chain.startChat(ctx)
	if err != nil {
		return sample{}, err
	}
	defer chat.close()

	before := chain.memoryMiB("VmRSS")
	uploader, err := e.group.Start(chat.ctx, subprocess.Command{
		Name: "uploader", Args: []string{"uploader", chain.addr, fmt.Sprint(c.Conns), fmt.Sprint(c.Megabytes)},
		Env: []string{"BENCH_TOKEN=" + chain.token}, WaitReady: true,
	})
	if err != nil {
		return sample{}, cmp.Or(context.Cause(chat.ctx), err)
	}

	var result sample
	if _, err := fmt.Sscan(uploader.ReadyLine(), &result.MBPerSecond); err != nil {
		return sample{}, fmt.Errorf("read the uploader's result: %w", err)
	}
	for hop, peak := range chain.memoryMiB("VmHWM") {
		result.AddedMiB[hop] = peak - before[hop]
	}

	_, err = chat.drain()
	result.P50Micros, result.P99Micros = chat.latencies.percentiles()
	return result, err
}

// uploaderCommand runs the uploads, and prints their rate in MB per second. It is a separate process, because uploads would distort the
// timing in the process that measures the round trips.
type uploaderCommand struct {
	Addr      string `arg:""`
	Conns     int64  `arg:""`
	Megabytes int64  `arg:""`
	Token     string `env:"BENCH_TOKEN"`
}

func (c *uploaderCommand) Run(ctx context.Context, out io.Writer) error {
	go exitWithParent(ctx)
	chain := proxyChain{addr: c.Addr, token: c.Token}
	start := time.Now()
	uploads, uploadCtx := errgroup.WithContext(ctx)
	for range c.Conns {
		uploads.Go(func() error { return chain.upload(uploadCtx, c.Megabytes*megabyte) })
	}
	if err := uploads.Wait(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out, float64(c.Conns*c.Megabytes)/time.Since(start).Seconds())
	return err
}

// proxyChain describes the proxies between the clients and the server: the first one's address, the clients' token, and the process IDs.
type proxyChain struct {
	addr, token string
	pids        [uploadHops]int // the clients connect to the first one
}

func (p proxyChain) url(scheme, room string) string {
	return scheme + "://" + p.addr + "/room/" + room + "?token=" + url.QueryEscape(p.token)
}

// memoryMiB returns the named memory field of /proc/PID/status for each proxy of the chain, in MiB, or zeros if the system has no /proc.
func (p proxyChain) memoryMiB(field string) (sizes [uploadHops]float64) {
	for hop, pid := range p.pids {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		sizes[hop] = numberAfter(status, "\n"+field+":") / 1024
	}
	return sizes
}

// startChat opens a WebSocket through the proxies to a room without uploads, and returns a running workload that sends chatRate messages
// per second on it and records their round trips.
func (p proxyChain) startChat(ctx context.Context) (*workload, error) {
	nc, _, _, err := ws.Dialer{Timeout: setupTimeout}.Dial(ctx, p.url("ws", "chat"))
	if err != nil {
		return nil, fmt.Errorf("open a WebSocket: %w", err)
	}
	chat := newWorkload(ctx, loadFlags{Size: chatSize}, []*conn{newConn(nc, true)})
	chat.recording.Store(true)
	chat.startOpenLoop(chatRate)
	return chat, nil
}

// upload sends size bytes through the proxies in a PUT request, on a connection of its own. It fails unless the server answers with the
// right size and checksum.
func (p proxyChain) upload(ctx context.Context, size int64) error {
	body := newPattern()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, p.url("http", "files"), io.LimitReader(body, size))
	if err != nil {
		return err
	}
	request.ContentLength = size

	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("upload %d bytes: %w", size, err)
	}
	defer response.Body.Close()

	got, err := io.ReadAll(response.Body)
	if err != nil {
		return fmt.Errorf("read the response to an upload: %w", err)
	}
	if want := fmt.Sprint(size, body.checksum.Load()); string(got) != want {
		return fmt.Errorf("upload %d bytes: got status %d and %q, want the size and checksum %q", size, response.StatusCode, got, want)
	}
	return nil
}

// pattern is a reader that repeats a block of random bytes without end, which costs less than generating them. It checksums what is read.
type pattern struct {
	period   []byte
	offset   int
	checksum atomic.Uint32 // of all that was read
}

func newPattern() *pattern {
	const prime = 1_000_003 // no buffer has this size, so swapped parts change the checksum
	p := &pattern{period: make([]byte, prime)}
	rand.Read(p.period)
	return p
}

func (p *pattern) Read(b []byte) (int, error) {
	n := copy(b, p.period[p.offset:])
	p.offset = (p.offset + n) % len(p.period)
	p.checksum.Store(crc32.Update(p.checksum.Load(), crc32.IEEETable, b[:n]))
	return n, nil
}

// serveUpload answers a request with the size and the CRC-32 of its body. If the request opens a WebSocket, it echoes the messages instead.
func (b *baselineCommand) serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "" {
		if nc, _, _, err := ws.UpgradeHTTP(r, w); err == nil {
			defer nc.Close()
			b.echoMessages(nc)
		}
		return
	}
	checksum := crc32.NewIEEE()
	size, err := io.Copy(checksum, r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	fmt.Fprint(w, size, checksum.Sum32())
}
