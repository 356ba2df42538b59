package sdk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// saveInterval is the delay of a commit that no message waits for, and the pause after a failed commit.
	saveInterval = time.Second
	storeTimeout = 10 * time.Second
	// maxFailedMessages limits store.State.Failed.
	maxFailedMessages = 64
	// maxReleaseDelay limits the backoff of a room that fails before it commits. It is below the node's timeout for a move.
	maxReleaseDelay = 8 * time.Second
	// maxEpochGap is the largest lead of the store's epoch that the backend closes by releasing the room. A cluster that replaces
	// another within a minute shares its generation, and is behind by the few log entries of that minute.
	maxEpochGap = 1 << 16
)

// storedRoom is the part of a room that exists only with BackendConfig.Store. The worker that runs the room's handlers owns it.
type storedRoom struct {
	writer    *store.Writer // nil until the first commit of a room that the store does not have
	committed store.State
	handled   map[clientKey]handledMessage
	clock     int  // counts the updates of handled
	restored  int  // size of handled after the room was opened
	dirty     bool // a handler has run since the last commit
	abandoned bool // a handler panicked or the room was fenced, so the content must never be saved again
	timerSet  bool // an evSave event is scheduled
}

type handledMessage struct {
	seq uint64
	at  int // value of storedRoom.clock
}

var (
	errAbandoned   = errors.New("the room's content may be inconsistent")
	errEpochBehind = errors.New("the room needs a higher epoch")
)

// Epoch returns the number of this assignment of the room. A later backend of the room has a higher epoch, so a database can use
// the epoch as a fencing token.
func (r *Room) Epoch() wire.Epoch { return r.epoch }

// Saved returns the content that Handlers.Save last committed to BackendConfig.Store, or nil if nothing is stored. Call Saved
// only in Load or NewRoom.
func (r *Room) Saved() []byte {
	if r.stored == nil {
		return nil
	}
	return bytes.Clone(r.stored.committed.Content)
}

// start runs NewRoom or Load. With a store, it first fences the room's earlier backends, and commits a new room afterwards.
func (r *Room) start(name string, handler func() error) (err error) {
	st := r.stored
	if st == nil {
		return r.callHandler(name, handler)
	}
	err = r.restore()
	if ahead, ok := errors.AsType[*store.EpochError](err); ok && name == "Load" && ahead.Stored-r.epoch <= maxEpochGap {
		return errEpochBehind
	}
	if err == nil {
		if err := r.callHandler(name, handler); err != nil || name == "Load" && st.committed.Content != nil {
			return err
		}
		if err = r.save(); err == nil {
			return nil
		}
		r.callGone()
	}
	r.b.cfg.Log.Error("cannot start a stored room", "room", r.id, "err", err)
	return &CloseError{Code: wire.CodeInternal, Reason: "the backend cannot use its store; try again"}
}

// restore opens the room if the store has it. Any client can make up a room, so the store gets a folder only at the first commit.
func (r *Room) restore() error {
	ctx, cancel := context.WithTimeout(r.ctx, storeTimeout)
	defer cancel()
	st := r.stored
	exists, err := store.Exists(ctx, r.b.cfg.Store, r.id)
	if exists {
		st.writer, st.committed, err = store.Open(ctx, store.Checked{Bucket: r.b.cfg.Store}, r.id, r.epoch)
	}
	r.mu.Lock()
	r.name = cmp.Or(st.committed.Name, r.name)
	r.mu.Unlock()
	for _, m := range st.committed.Handled {
		st.markHandled(clientKey{m.User, m.Client}, m.Seq)
	}
	st.restored = len(st.handled)
	return err
}

// save calls Handlers.Save, and commits the content together with the numbers of the handled messages. It does nothing without
// a store or without a change. Only the room's worker may call save.
func (r *Room) save() error {
	st := r.stored
	switch {
	case st == nil || !st.dirty:
		return nil
	case st.abandoned:
		return errAbandoned
	}
	var content []byte
	if err := r.callHandler("Save", func() (err error) { content, err = r.b.handlers.Save(r); return err }); err != nil {
		return fmt.Errorf("call Save: %w", err)
	}
	err := r.commit(store.State{Content: bytes.Clone(content), Handled: r.handledMessages(), Failed: st.committed.Failed})
	st.dirty = err != nil
	return err
}

func (r *Room) commit(state store.State) error {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	if r.stored.writer == nil {
		writer, found, err := store.Open(ctx, store.Checked{Bucket: r.b.cfg.Store}, r.id, r.epoch)
		if err != nil {
			return err
		} else if found.Content != nil {
			return errors.New("another backend has stored the room while this one loaded it")
		}
		r.stored.writer = writer
	}
	r.mu.Lock()
	state.Name = r.name
	r.mu.Unlock()
	err := r.stored.writer.Commit(ctx, state)
	if err == nil {
		r.stored.committed = state
	} else if errors.Is(err, store.ErrFenced) {
		r.stored.abandoned = true
	}
	return err
}

// saveWithRetries blocks the room until its changes are committed, or until the room must end.
func (r *Room) saveWithRetries() {
	for !r.stored.abandoned && !r.inPhase(phaseGone) {
		err := r.save()
		if err == nil {
			return
		}
		if r.stored.abandoned {
			r.b.cfg.Log.Warn("cannot save a room, releasing it", "room", r.id, "err", err)
			r.releaseAfterPanic()
			return
		}
		r.b.cfg.Log.Warn("cannot save a room, retrying", "room", r.id, "err", err)
		time.Sleep(saveInterval)
	}
}

// saveBatch commits immediately if a message awaits its acknowledgement. Otherwise it schedules a commit.
func (r *Room) saveBatch() {
	switch st := r.stored; {
	case st == nil || !st.dirty || st.abandoned:
	case len(r.pendingAcks) > 0:
		r.saveWithRetries()
	case !st.timerSet && r.inPhase(phaseActive):
		st.timerSet = true
		time.AfterFunc(saveInterval, func() {
			if first, _ := r.push(event{kind: evSave}, nil); first {
				r.startWorker()
			}
		})
	}
}

// saveAndRelease completes Release for a stored room.
func (r *Room) saveAndRelease(att *attachment) {
	r.saveWithRetries()
	r.sendAcks()
	for waited := time.Duration(0); waited < r.stored.releaseDelay() && !r.inPhase(phaseGone); waited += saveInterval {
		time.Sleep(saveInterval)
	}
	r.withUplink(att, tunnel.Uplink.Release)
}

// releaseDelay returns the backoff for a room that has failed on several backends without a commit. Its next backend gets the
// same messages, and would fail at once.
func (st *storedRoom) releaseDelay() time.Duration {
	if opens := st.writer.OpensSinceCommit(); st.abandoned && opens > 1 {
		return min(saveInterval<<min(opens-2, 8), maxReleaseDelay)
	}
	return 0
}

// saveLast tries once to commit the changes of an evicted room. The commit fails if the next backend has opened the room.
func (r *Room) saveLast() {
	if err := r.save(); err != nil && !errors.Is(err, errAbandoned) {
		r.b.cfg.Log.Warn("cannot save the last changes of a room", "room", r.id, "err", err)
	}
}

func (r *Room) inPhase(p phase) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.phase == p
}

// callMessage runs the Message handler. A stored room also records a reliable message for the next commit.
func (r *Room) callMessage(s *Session, seq uint64, handler func() error) error {
	st := r.stored
	if st == nil || seq == 0 {
		return r.callHandler("Message", handler)
	}
	if seq <= st.handled[s.client].seq {
		return nil
	}
	st.markHandled(s.client, seq)
	st.dirty = true
	message := store.Message{User: s.client.user, Client: s.client.id, Seq: seq}
	if slices.Contains(st.committed.Failed, message) {
		r.saveWithRetries() // otherwise further panics could push the message out of the list, and repeat forever
		return nil
	}
	err := r.callHandler("Message", handler)
	if err != nil { // the next backend repeats the uncommitted messages, and must skip this one
		state := st.committed
		state.Failed = append(slices.Clone(state.Failed[max(0, len(state.Failed)+1-maxFailedMessages):]), message)
		if err := r.commit(state); err != nil {
			r.b.cfg.Log.Warn("cannot record a failed message", "room", r.id, "err", err)
		}
	}
	return err
}

func (st *storedRoom) markHandled(client clientKey, seq uint64) {
	st.clock++
	st.handled[client] = handledMessage{seq, st.clock}
}

// handledMessages returns the last handled message of each client, oldest first. It drops the oldest clients without a session
// if there are too many. The limit leaves space for all restored clients, because they may still be reconnecting.
func (r *Room) handledMessages() []store.Message {
	st := r.stored
	clients := slices.SortedFunc(maps.Keys(st.handled), func(a, b clientKey) int { return cmp.Compare(st.handled[a].at, st.handled[b].at) })
	list := make([]store.Message, 0, len(clients))
	r.mu.Lock()
	defer r.mu.Unlock()
	limit := max(st.restored, maxEndedSessions+len(r.sessions))
	for _, client := range clients {
		if len(st.handled) > limit && r.sessions[client] == nil && r.phase != phaseGone {
			delete(st.handled, client)
		} else {
			list = append(list, store.Message{User: client.user, Client: client.id, Seq: st.handled[client].seq})
		}
	}
	return list
}

// checkStore fails if the backend's store is unusable. Otherwise it adds the store's ID to the registration.
func (b *Backend) checkStore(ctx context.Context) error {
	if b.cfg.Store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var id wire.StoreID
	checked := make(chan error, 1)
	go func() { // a directory on a hung mount ignores ctx
		var err error
		id, err = store.Check(ctx, b.cfg.Store)
		checked <- err
	}()
	select {
	case err := <-checked:
		b.reg.Store = id
		return err
	case <-ctx.Done():
		return fmt.Errorf("check the store: %w; make sure that its mount or server responds", ctx.Err())
	}
}
