package sdk

import (
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the API of posts. The sender keeps them in its roomOutbox, from which its postSender passes them on, with one postQueue for
// each target. The target's postReceiver calls the handler, and its senderList recognizes duplicates. docs/internals/design/posts.md has
// the rules.

// ErrBacklog means that a room has 4,096 posts, or 1 MiB of them, that their targets have yet to confirm.
var ErrBacklog = errors.New("too many posts of the room wait for their targets; post less, or try again later")

var errNodeLacksPosts = errors.New("sdk: the node does not support posts; upgrade it")

// Post is what another room has passed to [Room.Post].
type Post struct {
	// From is the sender's [Room.Name].
	From string
	// Kind is the sender's [Room.Kind]. Unlike From, it also identifies a created room, which has no name.
	Kind string
	// Data belongs to the handler.
	Data []byte
}

// PostFailure describes a post that has been given up, for Handlers.PostFailed.
type PostFailure struct {
	// Target and Data are the arguments of [Room.Post].
	Target string
	Data   []byte
	Reason PostReason
	// Detail is the target's reason for a refusal, or else a text for people. It may be empty.
	Detail string
}

// PostReason says why a post has been given up.
type PostReason string

const (
	// PostRefused means that the target's Post has returned a *CloseError, or that its Load has refused the room with one.
	PostRefused PostReason = "refused"
	// PostFailed means that the target's Post has failed, or has crashed backends.
	PostFailed PostReason = "failed"
	// PostUnreachable means that the target has not confirmed the post within 24 hours, or can no longer tell. It may have handled it.
	PostUnreachable PostReason = "unreachable"
)

// Post sends a copy of data to Handlers.Post of the room with the given name or ID, which is loaded or opened if necessary. It does not
// wait. The post is committed with this room's content and sent afterwards, so a handler that fails drops its posts. The target handles
// the posts of one sender once and in order, even if either room crashes, moves or is released, and if the sender is deleted.
// Handlers.PostFailed learns of a post that is given up.
//
// Post fails without BackendConfig.Store, for an invalid name, and if the node is too old for posts. It returns [ErrTooBig] for more
// than 32 KiB, [ErrBacklog], or [ErrGone] once the room's last commit on this backend has begun.
func (r *Room) Post(target string, data []byte) error {
	if err := r.checkPost(target, data); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkOutbox(1, len(data)); err != nil {
		return err
	}
	r.outbox.add(r.epoch, target, data)
	r.postSender.scheduleUpdate()
	return nil
}

// OutgoingPost has the arguments of one call of [Room.Post], for [Room.CheckPosts].
type OutgoingPost struct {
	Target string
	Data   []byte
}

// CheckPosts returns the error that [Room.Post] would return for one of these posts after the earlier ones, but posts nothing. After
// the check, the same handler can make all of them, unless another goroutine posts in between.
func (r *Room) CheckPosts(posts ...OutgoingPost) error {
	if len(posts) == 0 {
		return nil
	}
	size := 0
	for _, post := range posts {
		if err := r.checkPost(post.Target, post.Data); err != nil {
			return err
		}
		size += len(post.Data)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checkOutbox(len(posts), size)
}

// checkPost returns an error if the room could never make a post.
func (r *Room) checkPost(target string, data []byte) error {
	if _, err := wire.RoomOf(wire.AppID{}, target); err != nil {
		return fmt.Errorf("sdk: invalid target of a post: %w", err)
	}
	switch {
	case r.stored == nil:
		return errors.New("sdk: a post needs a store; set BackendConfig.Store")
	case len(data) > wire.MaxPost:
		return fmt.Errorf("sdk: a post may have 32 KiB, got %d bytes: %w", len(data), ErrTooBig)
	}
	return nil
}

// checkOutbox returns an error unless the room can now make count posts, whose data has this size in all. The caller holds r.mu.
func (r *Room) checkOutbox(count, size int) error {
	if !r.uplinkAtt.tun.SupportsPosts() {
		return errNodeLacksPosts
	}
	return r.outbox.checkSpace(count, size)
}

// hurryPosts is a stepping.HurryPosts.
func (b *Backend) hurryPosts() (rooms int) {
	for _, r := range b.allRooms() {
		r.mu.Lock()
		if len(r.outbox.posts)+len(r.postSender.committed.Posts) > 0 {
			rooms++
			r.worker.postLocked(event{kind: evTask, do: r.commits.Hurry})
		}
		r.mu.Unlock()
	}
	return rooms
}

// callPost returns nil or a *CloseError if the handler has decided, and errContinued if it has failed and the room goes on. After any
// other error, the room is abandoned.
func (r *Room) callPost(post Post) error {
	err := r.failures.call(wire.HandlerPost, nil, func() error { return r.handlers().Post(r, post) })
	_, isRefusal := errors.AsType[*CloseError](err)
	if err == nil || isRefusal || errors.Is(err, errContinued) || errors.Is(err, errPanic) {
		return err
	}
	goesOn := r.failures.report(Failure{Handler: handlerName(wire.HandlerPost), Err: err})
	if goesOn {
		return errContinued
	}
	r.logger().Error("a post's handler has failed, so its room is reloaded", "from", post.From, "err", err)
	r.commits.Abandon()
	return err
}

// callPostFailed returns nil unless the room is abandoned.
func (r *Room) callPostFailed(failure PostFailure) error {
	err := r.failures.call(wire.HandlerPostFailed, nil, func() error { r.handlers().PostFailed(r, failure); return nil })
	if errors.Is(err, errContinued) {
		return nil
	}
	return err
}
