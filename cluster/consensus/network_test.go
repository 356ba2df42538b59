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
	of    map[string]*host // by replica ID
}

type host struct {
	f        *pipeNetwork
	addr     string
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once
	cut      bool
	conns    map[net.Conn]bool
}

var errUnreachable = errors.New("unreachable")

func newPipeNetwork() *pipeNetwork {
	return &pipeNetwork{hosts: map[string]*host{}, of: map[string]*host{}}
}

func (f *pipeNetwork) listen(addr, id string) *host {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := &host{f: f, addr: addr, incoming: make(chan net.Conn), closed: make(chan struct{}), conns: map[net.Conn]bool{}}
	if old := f.hosts[addr]; old != nil {
		h.cut = old.cut
	}
	f.hosts[addr], f.of[id] = h, h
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

func (h *host) Addr() net.Addr { return address(h.addr) }

// dial connects to the replica with the given ID. It fails if either side is partitioned, or if another replica now listens
// at the target's address.
func (h *host) dial(ctx context.Context, id string) (net.Conn, error) {
	h.f.mu.Lock()
	to := h.f.of[id]
	if to == nil || to.cut || h.cut || h.f.hosts[to.addr] != to {
		h.f.mu.Unlock()
		return nil, errUnreachable
	}
	near, far := net.Pipe()
	for _, c := range []net.Conn{near, far} {
		h.conns[c], to.conns[c] = true, true
	}
	h.f.mu.Unlock()
	select {
	case to.incoming <- far:
		return near, nil
	case <-to.closed:
	case <-ctx.Done():
	}
	return nil, errUnreachable
}

// cut partitions addr from all other hosts, or heals the partition if cut is false.
func (f *pipeNetwork) cut(addr string, cut bool) {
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
