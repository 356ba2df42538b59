package deploy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// followInterval is how often Follow reads each log. Polling needs only the session's requests, and leaves no process behind on a host.
	followInterval = time.Second
	// settleTime is how long Follow holds an entry, so that its further lines and the earlier entries of other hosts can arrive.
	settleTime = followInterval * 3 / 2
)

// LogQuery selects log entries.
type LogQuery struct {
	Sources  []string  // backend, node, database or backup
	From, To time.Time // To is zero for now
	Room     string    // a valid name or ID, or empty
	Text     string    // in any letter case
	Limit    int       // of past entries
}

// logReader reads one log of one host, as entries of one line each in chronological order.
type logReader interface {
	// older returns the next page back from the end. reached is the time back to which it has read, or zero at the start of the log.
	older() (lines []LogEntry, reached time.Time, err error)
	// newer returns what was written since the first call of older, or the last call of newer.
	newer() ([]LogEntry, error)
}

// Logs are the logs of the reachable hosts.
type Logs struct {
	query   LogQuery
	readers []logReader
	warn    func(string)
}

// WithLogs connects to the target's hosts, and calls use with their logs.
func WithLogs(ctx context.Context, t Target, q LogQuery, use func(*Logs) error) error {
	found, err := t.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer found.close()

	logs := &Logs{query: q, warn: t.Warn}
	for _, h := range found.hosts {
		logs.readers = append(logs.readers, newJournal(h, q))
		if slices.Contains(q.Sources, "database") {
			logs.readers = append(logs.readers, &postgresLog{host: h})
		}
	}
	return use(logs)
}

// Past returns the newest entries that match, in chronological order, and whether the limit has cut off others.
func (l *Logs) Past(ctx context.Context) (entries []LogEntry, hasMore bool, err error) {
	found, errs := make([][]LogEntry, len(l.readers)), make([]error, len(l.readers))
	var reads sync.WaitGroup
	for i, r := range l.readers {
		reads.Go(func() { found[i], errs[i] = l.search(r) })
	}
	reads.Wait()
	if err := errors.Join(errs...); err != nil && wasInterrupted(ctx) {
		return nil, false, errInterrupted
	} else if !slices.Contains(errs, nil) {
		return nil, false, err
	}

	var working []logReader
	for i, err := range errs {
		if err != nil {
			l.warn("the logs are incomplete: " + err.Error())
		} else {
			working = append(working, l.readers[i])
		}
	}
	l.readers = working

	entries = slices.Concat(found...)
	sortEntries(entries)
	excess := max(len(entries)-l.query.Limit, 0)
	return entries[excess:], excess > 0, nil
}

// search reads a log backward, until it has more matches than the limit or has passed the start of the range.
func (l *Logs) search(r logReader) (found []LogEntry, err error) {
	var headless []LogEntry // their first lines may be on the next page
	for {
		lines, reached, err := r.older()
		if err != nil {
			return found, err
		}
		entries := joinLines(append(lines, headless...))
		headless = nil
		var matches []LogEntry
		for _, e := range entries {
			if e.isContinuation() && !reached.IsZero() && e.Time.Sub(reached) <= maxEntrySpan {
				headless = append(headless, e)
			} else if l.query.covers(e.Time) && l.query.matches(e) {
				matches = append(matches, e)
			}
		}
		found = append(matches, found...)
		if reached.IsZero() || len(headless) == 0 && len(found) > l.query.Limit || reached.Before(l.query.From.Add(-maxEntrySpan)) {
			return found, nil
		}
	}
}

// Follow passes the matching entries after those of Past to show, until ctx ends or no log is readable.
func (l *Logs) Follow(ctx context.Context, show func([]LogEntry) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	polls := make(chan logPoll)
	for _, r := range l.readers {
		go keepPolling(ctx, r, polls) // one each, so that an unresponsive host delays no other
	}

	ticker := time.NewTicker(followInterval / 4)
	defer ticker.Stop()
	var pending []LogEntry
	release := func(arrivedBy time.Time) error {
		sortEntries(pending)
		pending = joinLines(pending)
		end := len(pending)
		for end > 0 && pending[end-1].arrived.After(arrivedBy) {
			end--
		}
		settled := slices.DeleteFunc(slices.Clone(pending[:end]), func(e LogEntry) bool { return !l.query.matches(e) })
		pending = slices.Delete(pending, 0, end)
		return show(settled)
	}

	for working := len(l.readers); working > 0; {
		select {
		case <-ctx.Done():
			return release(time.Now())
		case now := <-ticker.C:
			if err := release(now.Add(-settleTime)); err != nil {
				return err
			}
		case p := <-polls:
			for _, line := range p.lines {
				line.arrived = time.Now()
				pending = append(pending, line)
			}
			if p.err != nil {
				working--
				l.warn("no longer following " + p.err.Error() + "; run the command again when the host is back")
			}
		}
	}
	return errors.Join(release(time.Now()), errors.New("no host is left to follow; run the command again when one is reachable"))
}

type logPoll struct {
	lines []LogEntry
	err   error
}

func keepPolling(ctx context.Context, r logReader, polls chan<- logPoll) {
	ticker := time.NewTicker(followInterval)
	defer ticker.Stop()
	for {
		lines, err := r.newer()
		if err != nil && wasInterrupted(ctx) {
			return
		}
		select {
		case polls <- logPoll{lines, err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
