package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// tombstoneContent is the fixed text in the record that a deletion leaves. It distinguishes a deleted room from one without a commit.
const tombstoneContent = "deleted"

var errDeleted = errors.New("the room was deleted; open it again")

// Remains are the parts of a [State] that outlive the room's deletion: its keyed requests, unsent posts, senders of posts, and kind.
type Remains struct {
	Requests []Request
	Outbox   Outbox
	Senders  Senders
	// Kind is the kind of the room that has made the posts in Outbox. It is empty if there are no posts.
	Kind string
}

func (s *State) remains() Remains { return Remains{s.Requests, s.Outbox, s.Senders, s.Kind} }

func (r Remains) with(content []byte) State {
	return State{Content: content, Requests: r.Requests, Outbox: r.Outbox, Senders: r.Senders, Kind: r.Kind}
}

// deletion records how far [Writer.Delete] has got, so that another call can continue after an error: whether it has started, whether the
// record that marks the room as deleted is committed, and which files are left to remove.
type deletion struct {
	started   bool
	committed bool     // the tombstone is in the store
	files     []string // what is left to remove after that
}

// Delete removes the room's states and its name. One small record stays, which fences earlier writers, so [Exists] still reports
// true. If Delete returns nil, the next Open finds no commit. After an error, the room is either whole or deleted, and unless the
// error is [ErrFenced], the caller can call Delete again. Commit fails after any call of Delete.
func (w *Writer) Delete(ctx context.Context) error { return w.DeleteKeeping(ctx, nil) }

// DeleteKeeping removes the room's states and its name like [Writer.Delete], but keeps the given keyed requests, which Open returns until
// the room's next commit.
func (w *Writer) DeleteKeeping(ctx context.Context, requests []Request) error {
	return w.DeleteLeaving(ctx, Remains{Requests: requests})
}

// DeleteLeaving deletes the room like [Writer.Delete], but keeps the given requests, posts and senders, which Open returns until the
// room's next commit. To change them, open the room and delete it again.
func (w *Writer) DeleteLeaving(ctx context.Context, remains Remains) (err error) {
	tombstone := remains.with([]byte(tombstoneContent))
	if err := tombstone.check(); err != nil {
		return fmt.Errorf("delete %s: %w", w.folder, err)
	}

	d := &w.deletion
	d.started = true
	if !d.committed {
		d.files, err = w.createTombstone(ctx, tombstone)
		d.committed = err == nil
	}

	for err == nil && len(d.files) > 0 {
		err = w.bucket.Delete(ctx, w.folder, d.files[0])
		if err == nil {
			d.files = d.files[1:]
		}
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", w.folder, err)
	}
	return nil
}

// createTombstone finishes any pending write, commits the record that marks the room as deleted, and returns the older records, name files,
// markers and temporary files, which are now obsolete. It lists them before the commit, whose success then proves that none belongs to
// a later writer.
func (w *Writer) createTombstone(ctx context.Context, tombstone State) ([]string, error) {
	if w.pending != nil {
		if err := w.createPending(ctx); err != nil {
			return nil, err
		}
	}

	files, err := w.bucket.List(ctx, w.folder)
	if err != nil {
		return nil, err
	}
	if w.marker != "" && !slices.Contains(files, w.marker) { // it is still being written in the background
		files = append(files, w.marker)
	}
	files = obsoleteFiles(files, w.next)

	w.pending = record{kind: kindSeal, epoch: w.epoch, state: tombstone}.encode()
	return files, w.createPending(ctx)
}

// obsoleteFiles returns, in ascending order, the files that a tombstone with the given number replaces.
func obsoleteFiles(files []string, tombstone uint64) []string {
	files = slices.DeleteFunc(files, func(file string) bool {
		if number, ok := recordNumber(file); ok {
			return number >= tombstone
		}
		_, isMarker := markerNumber(file)
		return !isMarker && !isNameFile(file) && !strings.HasPrefix(file, tempPrefix)
	})
	slices.Sort(files)
	return files
}
