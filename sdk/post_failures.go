package sdk

import (
	"encoding/base64"
	"errors"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/internal/commit"
	"github.com/trunkline-edge/trunkline/sdk/internal/posts"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file has the part of a postSender that tells its room of the posts that are given up.

// reportFailure takes a checkpoint, waits for the lease, and then removes one failed post and passes it to Handlers.PostFailed. Without
// that handler, it keeps a dead letter. It reports only one, so that ticks can run between several failures. The handler's changes and the post's
// removal go into the same checkpoint. If the handler fails, the room drops its uncommitted changes and is released.
func (s *postSender) reportFailure() {
	q := s.findFailure()
	if q == nil {
		return
	}
	if s.handlers().PostFailed == nil {
		s.dropUnreported(q)
		return
	}

	checkpoint := s.stored.TryCheckpoint() // a handler that fails must not undo earlier changes
	if checkpoint == nil {
		return
	}

	s.trace.begin(wire.HandlerPostFailed, clientKey{}, 0)
	current := s.worker.awaitLease()
	if current == phaseActive {
		s.callHandler(q)
	}
}

// dropUnreported sets a queue's failed post aside and hurries the commit of that, for a room without Handlers.PostFailed.
func (s *postSender) dropUnreported(q *postQueue) {
	s.setAside(q)
	s.commitRemoval(q)
}

func (s *postSender) findFailure() *postQueue {
	for _, q := range s.queues {
		if len(q.failures) > 0 {
			return q
		}
	}
	return nil
}

func (s *postSender) retryKey(q *postQueue) retryKey {
	return retryKey{room: s.id, handler: wire.HandlerPostFailed, peer: q.target}
}

func (s *postSender) callHandler(q *postQueue) {
	post, failure := q.takeFailure()
	s.remove(post)
	s.wantsKeep = false
	err := s.runHandler(failure)
	if err == nil {
		if s.wantsKeep {
			s.addDeadLetter(q, post, failure)
		}
		s.commitRemoval(q)
		if !s.deletion.isAsked() && !s.inPhase(phaseGone) {
			err = s.stored.TakeCheckpoint() // changes that Save rejects make the handler fail too
		}
	}

	if err == nil {
		s.b.retries.forget(s.retryKey(q))
		return
	}

	// The handler has failed, so drop the room's uncommitted changes and release it. The reloaded room learns of the post's failure again,
	// unless the post is set aside below because the handler has failed for retryTime or an operator has given the post up.
	s.stored.Abandon()
	if s.excuse.granted {
		s.room.releaseAfterPanic(wire.HandlerPostFailed)
		return
	}

	retry := s.b.retries.fail(s.retryKey(q), maxRetryPause)
	if time.Since(retry.since) >= retryTime || post.Number.Counter <= q.givenUpTo {
		s.log("giving up a post, and the handler PostFailed has failed", failure, "err", err)
		s.stored.RecordDroppedPost(post.Number, func(letters []wire.DeadLetter) []wire.DeadLetter {
			return s.keep(letters, q, post, failure)
		})
	} else {
		s.log("the handler PostFailed has failed, retrying", failure, "in", retry.pause, "err", err)
	}
	s.room.releaseAfterPanic(wire.HandlerPostFailed)
}

// runHandler calls Handlers.PostFailed. It returns an error only if the handler fails and Handlers.Error does not let the room go on.
func (s *postSender) runHandler(failure PostFailure) error {
	err := s.failures.call(wire.HandlerPostFailed, nil, func() error {
		s.room.callPostFailed(failure)
		return nil
	})
	if errors.Is(err, errContinued) {
		return nil
	}
	return err
}

func (s *postSender) commitRemoval(q *postQueue) {
	s.stored.Changed(commit.MustWrite)
	s.stored.Hurry()
	q.resumeAfter = s.stored.LastChange()
	s.lockAndSchedule() // for the next failure
}

// setAside moves a queue's first post, which has failed, from the unsent posts to the dead letters.
func (s *postSender) setAside(q *postQueue) {
	post, failure := q.takeFailure()
	s.remove(post)
	s.addDeadLetter(q, post, failure)
}

func (s *postSender) addDeadLetter(q *postQueue, post store.Post, failure PostFailure) {
	letters := s.keep(s.outboxState().DeadLetters, q, post, failure) // only the worker changes them

	s.mu.Lock()
	defer s.mu.Unlock()
	s.outbox.SetDeadLetters(letters)
}

// keep returns the dead letters with a failed post, unless an operator has given it up. If there is no space, the log gets all of its data.
func (s *postSender) keep(letters []wire.DeadLetter, q *postQueue, post store.Post, f PostFailure) []wire.DeadLetter {
	if post.Number.Counter <= q.givenUpTo {
		s.log("an operator has given up a post", f)
		return letters
	}

	letters, fits := posts.WithDeadLetter(letters, posts.NewDeadLetter(post, string(f.Reason), f.Detail))
	if fits {
		s.log("keeping a post as a dead letter; see 'trunkline rooms dead-letters', or handle such posts in Handlers.PostFailed", f)
	} else {
		s.log("losing a post, because the room's dead letters are full; see 'trunkline rooms dead-letters'", f, "base64", base64.StdEncoding.EncodeToString(f.Data))
	}
	return letters
}

// maxLoggedPost is how many bytes of a failed post the log shows as text.
const maxLoggedPost = 256

func (s *postSender) log(message string, f PostFailure, more ...any) {
	data := string(f.Data[:min(len(f.Data), maxLoggedPost)])
	s.logger().Error(message, append([]any{"target", f.Target, "reason", f.Reason, "detail", f.Detail, "size", len(f.Data), "data", data}, more...)...)
}
