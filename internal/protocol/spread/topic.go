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

// Topic replicates one log. The methods of a nil Topic do nothing.
type Topic struct {
	node     *Node
	name     string
	log      Log
	pulling  chan struct{} // allows one pull, because several would fetch the same records
	failures atomic.Uint64

	links   map[string]*link
	backups []*link // nil after a change of the links
}

// Publish pushes this node's new records to all peers that want them. It does not block.
func (t *Topic) Publish() {
	if t == nil {
		return
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	for _, l := range t.links {
		l.startPush()
	}
}

// BackUp is like Publish, but pushes to two peers only. The others get the records within a few rounds of repair, or when this
// node disappears.
func (t *Topic) BackUp() {
	if t == nil {
		return
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	if t.backups == nil {
		t.backups = t.backupsOf(t.node.self)
	}
	for _, l := range t.backups {
		l.startPush()
	}
}

// Unreached returns the peers that want no records of this topic, or whose latest call has failed.
func (t *Topic) Unreached() (peers []Peer) {
	if t == nil {
		return nil
	}
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	for _, l := range t.links {
		if l.unwanted || l.push.failing || l.pull.failing {
			peers = append(peers, l.peer)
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
	for name, l := range t.links {
		if p, live := peers[name]; !live || p.Start != l.peer.Start {
			l.close()
			delete(t.links, name)
			gone = append(gone, l.peer)
		}
	}

	for name, p := range peers {
		if t.links[name] != nil {
			continue
		}
		l := &link{topic: t, peer: p, sent: head} // the peer pulls the earlier records
		l.ctx, l.close = context.WithCancel(t.node.ctx)
		t.links[name] = l
		l.startPull()
		l.startPush() // for a record that was published since head was read
	}

	t.backups = nil
	for _, p := range gone {
		for _, l := range t.backupsOf(p) {
			l.startPull()
		}
	}
}

// backupsOf returns the links to the peers that back up origin's records. It ranks the peers by a hash, so that all nodes find the same
// backups, and it prefers other regions.
func (t *Topic) backupsOf(origin Peer) []*link {
	ranks := map[*link]uint64{}
	var links []*link
	for name, l := range t.links {
		if l.unwanted || name == origin.Name {
			continue
		}
		sum := sha256.Sum256([]byte(origin.Name + "\x00" + name))
		ranks[l] = binary.BigEndian.Uint64(sum[:]) >> 1
		if l.peer.Region == origin.Region {
			ranks[l] |= 1 << 63
		}
		links = append(links, l)
	}

	slices.SortFunc(links, func(a, b *link) int { return cmp.Compare(ranks[a], ranks[b]) })
	return links[:min(backupCount, len(links))]
}
