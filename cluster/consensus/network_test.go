package consensus

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
)

// pipeNetwork connects the replicas of a test through pipes and can partition them.
type pipeNetwork struct {
	mu    sync.Mutex
	hosts map[string]*host // by address
	byID  map[string]*host
}

type host struct {
	network  *pipeNetwork
	addr     string
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once
	cut      bool
	conns    map[net.Conn]bool
}

var errUnreachable = errors.New("unreachable")

func newPipeNetwork() *pipeNetwork {
	return &pipeNetwork{hosts: map[string]*host{}, byID: map[string]*host{}}
}

func (f *pipeNetwork) listen(addr, id string) *host {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := &host{network: f, addr: addr, incoming: make(chan net.Conn), closed: make(chan struct{}), conns: map[net.Conn]bool{}}
	if old := f.hosts[addr]; old != nil {
		h.cut = old.cut
	}
	f.hosts[addr], f.byID[id] = h, h
	return h
}

func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *host) Close() error {
	h.once.Do(func() { close(h.closed) })
	return nil
}

func (h *host) Addr() net.Addr { return serverAddr(h.addr) }

// dial connects to the replica with the given ID. It fails if either side is partitioned, or if another replica now listens
// at the target's address.
func (h *host) dial(ctx context.Context, id string) (net.Conn, error) {
	h.network.mu.Lock()
	to := h.network.byID[id]
	if to == nil || to.cut || h.cut || h.network.hosts[to.addr] != to {
		h.network.mu.Unlock()
		return nil, errUnreachable
	}
	near, far := net.Pipe()
	for _, c := range []net.Conn{near, far} {
		h.conns[c], to.conns[c] = true, true
	}
	h.network.mu.Unlock()
	select {
	case to.incoming <- far:
		return near, nil
	case <-to.closed:
	case <-ctx.Done():
	}
	return nil, errUnreachable
}

// setPartitioned partitions addr from all other hosts, or heals the partition if cut is false.
func (f *pipeNetwork) setPartitioned(addr string, cut bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.hosts[addr]
	h.cut = cut
	if cut {
		for c := range h.conns {
			c.Close()
		}
		clear(h.conns)
	}
}

type group struct {
	t      *testing.T
	net    *pipeNetwork
	dirs   []string
	ids    []string
	addrs  []string
	peers  []*peer
	change func(i int, cfg *Config)
}
