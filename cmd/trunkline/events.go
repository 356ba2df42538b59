package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

type eventsCommand struct {
	reportFlags
	User    string   `help:"ID or display name of the user to filter by. Default: all users." placeholder:"USER"`
	Room    string   `help:"Name or ID of the room to filter by. Default: all rooms." placeholder:"ROOM"`
	Backend string   `help:"Name of the backend to filter by. Default: all backends." placeholder:"NAME"`
	Kind    []string `help:"Kinds of events to list, such as joined,left. Default: all kinds." placeholder:"KIND"`
	Limit   int      `help:"Maximum number of events, from 1 to 10000." placeholder:"N" default:"100"`
	Follow  bool     `short:"f" help:"Whether to keep printing new events. With --json, each line is one event."`
}

const (
	followInterval = time.Second
	followTimeout  = 30 * time.Second
)

func (c *eventsCommand) Run(ctx context.Context, w *cli, clients []*admin.Client, client *admin.Client, app appID) (err error) {
	q := admin.EventQuery{App: app, User: c.User, Room: c.Room, Backend: c.Backend, Kinds: c.Kind, Limit: c.Limit}
	q.From, q.To, err = c.check()
	if err := cmp.Or(err, checkLimit(c.Limit)); err != nil {
		return err
	}
	if c.Follow && !q.To.IsZero() {
		return usageErrorf("--follow and --to are mutually exclusive; remove one of them")
	}

	list, err := client.Events(ctx, q)
	if err != nil {
		return err
	}
	out := &eventPrinter{eventsCommand: c, w: w, withApp: app == "", names: newAppNames(ctx, client)}
	if err := out.write(list); err != nil {
		return err
	}

	if c.Follow {
		q.After = list.Cursor
		q.Limit = admin.DefaultPage
		return followEvents(ctx, &eventFollower{w: w, clients: clients, client: client}, q, out)
	}

	if len(list.Events) == 0 && !c.JSON && !c.CSV {
		writeRow(w.stderr, "No event matches. Check the filters, or look further back with --since 30d.")
	}
	if list.More {
		writeRow(w.stderr, fmt.Sprintf("warning: listed only the newest %d events; raise --limit, or filter with --user, --room or --to", len(list.Events)))
	}
	return nil
}

func followEvents(ctx context.Context, f *eventFollower, q admin.EventQuery, out *eventPrinter) error {
	for wait := followInterval; chans.Sleep(ctx, wait); {
		wait = followInterval
		list, err := f.fetch(ctx, q)
		if err != nil {
			if ctx.Err() == nil && !f.canRetry(ctx, err) {
				return err
			}
			continue
		}

		if err := out.write(list); err != nil {
			return err
		}
		q.After = list.Cursor
		if list.More {
			wait = 0
		}
	}
	return nil
}

// eventFollower fetches new events for `events --follow`, and switches to another of the --admin nodes when a request fails. Every node
// accepts the cursor from which the events continue.
type eventFollower struct {
	w        *cli
	clients  []*admin.Client
	client   *admin.Client
	failures int // since the last success
	rejected bool
}

func (f *eventFollower) fetch(ctx context.Context, q admin.EventQuery) (admin.EventList, error) {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	list, err := f.client.Events(ctx, q)
	if err == nil && f.failures > 0 {
		writeRow(f.w.stderr, "connected again")
		f.failures, f.rejected = 0, false
	}
	return list, err
}

// canRetry reports whether a failed request for events is worth repeating. A rejection (a status below 500) is final only the second time
// in a row, and only if the node was ready after the first: a starting node rejects an app's secret until it has the table.
//
// After a ready node's first rejection, the follower stays at that node. After any other failure, it switches to the next node, and warns
// if this is the first failure in a row.
func (f *eventFollower) canRetry(ctx context.Context, err error) bool {
	failure, ok := errors.AsType[*admin.Failure](err)
	rejected := ok && failure.Status < http.StatusInternalServerError
	if rejected && f.rejected {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	f.rejected = rejected && f.client.CheckHealth(ctx) == nil
	if !f.rejected {
		f.client = f.clients[f.failures%len(f.clients)]
	}

	f.failures++
	if f.failures == 1 && !f.rejected {
		writeRow(f.w.stderr, "warning: retrying after an error: "+err.Error())
	}
	return true
}

// eventPrinter prints consecutive lists of events as a table, CSV or JSON. It prints the header and each warning of missing events once.
type eventPrinter struct {
	*eventsCommand
	w       *cli
	names   appNames
	withApp bool
	started bool
	warned  map[string]bool // the subjects of the previous list's warnings
}

func (p *eventPrinter) write(list admin.EventList) (err error) {
	switch {
	case p.CSV:
		err = list.WriteCSV(p.w.stdout, !p.started)
	case p.JSON && p.Follow:
		for _, e := range list.Events {
			err = cmp.Or(err, writeJSON(p.w.stdout, e, ""))
		}
	default:
		err = p.print(p.w, list, func(t io.Writer) { p.writeRows(t, list.Events) })
	}
	p.started = true
	p.warned = warnOfMissingEvents(p.w, list, p.names, p.warned)
	return err
}

func (p *eventPrinter) writeRows(t io.Writer, events []admin.Event) {
	row := func(app string, cells ...string) {
		var padded []any
		for i, width := range []int{15, 16, 12, 12, 12, 4, 0} { // keeps the columns of consecutive lists aligned
			text := escapeForTerminal([]byte(orDash(cells[i])))
			if strings.ContainsRune(text, '\t') {
				text = strconv.Quote(text)
			}
			padded = append(padded, fmt.Sprintf("%-*s", width, text))
			if i == 0 && p.withApp {
				padded = append(padded, fmt.Sprintf("%-12s", app))
			}
		}
		writeRow(t, padded...)
	}

	if !p.started {
		row("APP", "TIME", "KIND", "USER", "NAME", "ROOM", "NODE", "EVENT")
	}
	for _, e := range events {
		row(p.names(e.App), e.Time.Local().Format(time.Stamp), e.Kind, e.User, e.Name, cmp.Or(e.RoomName, e.Room), e.NodeID, e.Text)
	}
}

// warnOfMissingEvents prints a warning for each reason why list may lack events: the log has kept only a sample of the users or rooms, a
// node was silent, or old events are deleted. It skips the subjects in known, which were reported earlier, and returns all of list's.
func warnOfMissingEvents(w *cli, list admin.EventList, names appNames, known map[string]bool) (subjects map[string]bool) {
	subjects = make(map[string]bool)
	warn := func(subject, text string) {
		if !known[subject] && !subjects[subject] {
			writeRow(w.stderr, "warning: "+text)
		}
		subjects[subject] = true
	}

	for _, m := range list.Missing {
		day := m.Day.UTC().Format(time.DateOnly)
		text := fmt.Sprintf("on %s, the log of app %s kept 1 of %d users; about %d users are missing", day, names(m.App), m.KeptOneOf, m.MissingUsers)
		if m.UserMissing {
			text += ", including any user with this ID"
		}
		if m.KeptOneOf > 1 {
			warn(fmt.Sprint(day, m.App, m.KeptOneOf), text)
		}
		if m.RoomsKeptOneOf > 1 {
			text = fmt.Sprintf("on %s, the log of app %s kept the backends of 1 of %d rooms", day, names(m.App), m.RoomsKeptOneOf)
			warn(text, text)
		}
	}

	for _, s := range list.Silent {
		warn(fmt.Sprint(s.NodeID, s.From), describeSilence(s))
	}
	if !list.KeptSince.IsZero() {
		warn("size", "the events before "+list.KeptSince.Local().Format(time.Stamp)+" are deleted; events are kept for 30 days, or less at --usage-size")
	}
	return subjects
}
