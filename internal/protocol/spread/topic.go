package spread

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sync/atomic"
)

// backupCount is the number of peers to which [Topic.BackUp] pushes.
const backupCount = 2

// Topic replicates one log by pushing its new records to the peers and pulling those that it lacks. The methods of a nil Topic do nothing.
type Topic struct {
	node     *Node
	name     string
	log      Log
	pulling  chan struct{} // allows one pull, because several would fetch the same records
	failures atomic.Uint64

	exchanges map[string]*exchange
	backups   []*exchange // nil after a change of the exchanges
}

// Publish pushes this node's new records to all peers that want them. It does not block.
func (t *Topic) Publish() {
	if t == nil {
		return
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	for _, e := range t.exchanges {
		e.startPush()
	}
}

// BackUp pushes this node's new records to two peers only, and does not block. The others get the records within a few rounds of repair,
// or when this node disappears.
func (t *Topic) BackUp() {
	if t == nil {
		return
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	if t.backups == nil {
		t.backups = t.backupsOf(t.node.self)
	}
	for _, e := range t.backups {
		e.startPush()
	}
}

// Unreached returns the peers that want no records of this topic, or whose latest call has failed.
func (t *Topic) Unreached() (peers []Peer) {
	if t == nil {
		return nil
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	for _, e := range t.exchanges {
		if e.unwanted || e.push.failing || e.pull.failing {
			peers = append(peers, e.peer)
		}
	}
	return peers
}

// Failures returns the number of failed pushes and pulls.
func (t *Topic) Failures() uint64 {
	if t == nil {
		return 0
	}
	return t.failures.Load()
}

func (t *Topic) setPeers(peers map[string]Peer) {
	head := t.log.Seen(t.log.Origin())
	t.node.mu.Lock()
	defer t.node.mu.Unlock()

	var gone []Peer
	for name, e := range t.exchanges {
		if p, live := peers[name]; !live || p.Start != e.peer.Start {
			e.close()
			delete(t.exchanges, name)
			gone = append(gone, e.peer)
		}
	}

	for name, p := range peers {
		if t.exchanges[name] != nil {
			continue
		}
		e := &exchange{topic: t, peer: p, sent: head} // the peer pulls the earlier records
		e.ctx, e.close = context.WithCancel(t.node.ctx)
		t.exchanges[name] = e
		e.startPull()
		e.startPush() // for a record that was published since head was read
	}

	t.backups = nil
	for _, p := range gone {
		for _, e := range t.backupsOf(p) {
			e.startPull()
		}
	}
}

// backupsOf returns the exchanges with the peers, at most two, that back up origin's records. It ranks the peers by a hash, so that all
// nodes find the same backups, and it prefers regions other than origin's.
func (t *Topic) backupsOf(origin Peer) []*exchange {
	ranks := map[*exchange]uint64{}
	var exchanges []*exchange
	for name, e := range t.exchanges {
		if e.unwanted || name == origin.Name {
			continue
		}
		sum := sha256.Sum256([]byte(origin.Name + "\x00" + name))
		ranks[e] = binary.BigEndian.Uint64(sum[:]) >> 1
		if e.peer.Region == origin.Region {
			ranks[e] |= 1 << 63
		}
		exchanges = append(exchanges, e)
	}

	slices.SortFunc(exchanges, func(a, b *exchange) int { return cmp.Compare(ranks[a], ranks[b]) })
	return exchanges[:min(backupCount, len(exchanges))]
}
