package storecopy

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	// parallelBytes limits the total expected size of the rooms that are in progress at once.
	parallelBytes = 64 << 20
	// maxShownFaults is the most faulty rooms that the error of a pass lists.
	maxShownFaults = 10
)

// passes holds the settings of a copy's passes over the rooms: how many rooms are handled at once, and the callback for the progress.
type passes struct {
	parallel   int
	onProgress func(Progress)
}

// run calls visit for each room in parallel, within limits for the rooms' number and size, and reports the progress. visit returns the
// room's size. run stops at the first failure of a bucket, but continues after one room's fault, so that its error can name several rooms.
func (p passes) run(ctx context.Context, name Pass, ids []wire.RoomID, visit func(context.Context, wire.RoomID) (int, error)) error {
	state := &pass{progress: Progress{Pass: name, Total: len(ids)}, onProgress: p.onProgress, expected: parallelBytes}
	memory := semaphore.NewWeighted(parallelBytes)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(p.parallel)

	for _, id := range ids {
		// A room's size is known only after it is read, so reserve memory for the size of the largest recent room.
		share := state.expectedSize()
		if memory.Acquire(groupCtx, share) != nil {
			break
		}
		group.Go(func() error {
			defer memory.Release(share)
			size, err := visit(groupCtx, id)
			if isBucketError(err) {
				return err
			}
			state.record(size, err)
			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return err
	}
	return errors.Join(ctx.Err(), state.err())
}

// pass collects the progress and the faults of one visit of all rooms. It is safe for concurrent use.
type pass struct {
	onProgress func(Progress)

	mu       sync.Mutex // guards the fields below
	progress Progress
	expected int     // the size of the largest recent room, and at first the limit; a size is known only after the read
	faults   []error // the first maxShownFaults faults
	failed   int
}

func (p *pass) expectedSize() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(min(p.expected, parallelBytes))
}

func (p *pass) record(size int, fault error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.progress.Done == 0 {
		p.expected = 0
	}
	p.expected = max(size, p.expected-p.expected/8)

	if fault != nil {
		p.failed++
	}
	if fault != nil && len(p.faults) < maxShownFaults {
		p.faults = append(p.faults, fault)
	}

	p.progress.Done++
	p.onProgress(p.progress)
}

func (p *pass) err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed == 0 {
		return nil
	}
	return fmt.Errorf("%s has failed for %d of %d rooms:\n%w", p.progress.Pass, p.failed, p.progress.Total, errors.Join(p.faults...))
}
