package posts

import (
	"bytes"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// These constants limit the number and the total size of one room's unsent posts, because each commit writes all of those posts.
const maxOutboxPosts, maxOutboxBytes = 4096, 1 << 20

// Outbox holds a room's posts, from the call of Room.Post until their target has confirmed them or they are given up. It is a part of the
// room's checkpoints. The zero value is empty.
type Outbox struct {
	lastCounter uint64       // only rises
	posts       []store.Post // in order; checkpoints share the array, so its elements never change
	size        int          // of the posts' data

	deadLetters []wire.DeadLetter // checkpoints share this array too
}

// Restore replaces the outbox with the stored one.
func (o *Outbox) Restore(stored store.Outbox) {
	o.lastCounter = stored.LastCounter
	o.deadLetters = stored.DeadLetters
	o.replace(slices.Clip(stored.Posts))
}

func (o *Outbox) replace(posts []store.Post) {
	o.posts = posts
	o.size = 0
	for i := range posts {
		o.size += len(posts[i].Data)
	}
}

// Len returns the number of posts.
func (o *Outbox) Len() int { return len(o.posts) }

// LastCounter returns the counter of the newest post that the room has ever made.
func (o *Outbox) LastCounter() uint64 { return o.lastCounter }

// HasSpace reports whether count further posts, with size bytes of data in total, fit within maxOutboxPosts and maxOutboxBytes.
func (o *Outbox) HasSpace(count, size int) bool {
	return len(o.posts)+count <= maxOutboxPosts && o.size+size <= maxOutboxBytes
}

// IsHalfFull reports whether the posts exceed half of either limit.
func (o *Outbox) IsHalfFull() bool { return !o.HasSpace(maxOutboxPosts/2, maxOutboxBytes/2) }

// Add appends a post to target with a copy of data, the current time, and a number made of epoch and the next counter. The caller has
// checked that there is space.
func (o *Outbox) Add(epoch wire.Epoch, target string, data []byte, region string) {
	o.lastCounter++
	o.size += len(data)
	post := wire.BatchedPost{Number: wire.PostNumber{Epoch: epoch, Counter: o.lastCounter}, Time: time.Now().UnixMilli(), Data: bytes.Clone(data)}
	o.posts = append(o.posts, store.Post{BatchedPost: post, Target: target, Region: region})
}

// Remove drops the given posts, which must be in the order of the outbox.
func (o *Outbox) Remove(gone []store.Post) {
	if len(gone) == 0 {
		return
	}
	kept := make([]store.Post, 0, len(o.posts)-len(gone))
	for _, p := range o.posts {
		if len(gone) > 0 && gone[0].Number == p.Number {
			gone = gone[1:]
		} else {
			kept = append(kept, p)
		}
	}
	o.replace(kept)
}

// State returns the outbox for a checkpoint. name is the sending room's name, or "" if it has none. The result includes it only if there
// are posts or dead letters.
func (o *Outbox) State(name string) store.Outbox {
	state := store.Outbox{LastCounter: o.lastCounter, DeadLetters: o.deadLetters}
	if len(o.posts) > 0 {
		state.Posts = slices.Clip(o.posts)
	}
	if state.NeedsSender() {
		state.Name = name
	}
	return state
}
