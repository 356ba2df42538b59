package sdk

import (
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the part of a postSender that checks a room's new posts and adds them to the outbox. Any goroutine may call it.

var errNodeLacksPosts = errors.New("sdk: the node does not support posts; upgrade it")

// add implements Room.Post.
func (s *postSender) add(target string, data []byte) error {
	if err := s.checkPost(target, data); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkOutbox(1, len(data)); err != nil {
		return err
	}

	s.outbox.Add(s.epoch, target, data)
	s.scheduleUpdate()
	return nil
}

// checkAll implements Room.CheckPosts.
func (s *postSender) checkAll(posts []OutgoingPost) error {
	if len(posts) == 0 {
		return nil
	}

	size := 0
	for _, post := range posts {
		if err := s.checkPost(post.Target, post.Data); err != nil {
			return err
		}
		size += len(post.Data)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.checkOutbox(len(posts), size)
}

// checkPost returns an error if the room could never make this post.
func (s *postSender) checkPost(target string, data []byte) error {
	if _, err := wire.RoomOf(wire.AppID{}, target); err != nil {
		return fmt.Errorf("sdk: invalid target of a post: %w", err)
	}

	// An application's unit tests may use a zero Room, whose parts have no roomEnv.
	if s.roomEnv == nil || s.stored == nil {
		return errors.New("sdk: a post needs a store; set BackendConfig.Store")
	}
	if len(data) > wire.MaxPost {
		return fmt.Errorf("sdk: a post may have 32 KiB, got %d bytes: %w", len(data), ErrTooBig)
	}
	return nil
}

// checkOutbox returns an error unless the room can now make count posts with size bytes of data in total. The caller holds s.mu.
func (s *postSender) checkOutbox(count, size int) error {
	switch {
	case !s.uplinkAtt.tun.SupportsPosts():
		return errNodeLacksPosts
	case s.frozen:
		return ErrGone
	case !s.outbox.HasSpace(count, size):
		return ErrBacklog
	}
	return nil
}
