package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

// roomFlags holds what the commands for one room share: the flags for the admin API and the output, --app, and the room's name or ID.
type roomFlags struct {
	adminFlags
	outputFlags
	App  string `help:"Name, ID or ID prefix of the room's app. Required only if several apps have the room." placeholder:"APP"`
	Room string `arg:"" help:"Name or ID of the room."`
}

func (f *roomFlags) selectedApp() string { return f.App }

type sessionListFlags struct {
	User  string `help:"ID or display name of the user to filter by. Default: all users." placeholder:"USER"`
	Limit int    `help:"Maximum number of entries to list, from 1 to 10000." placeholder:"N" default:"1000"`
}

// warnIfIncomplete warns if a list is truncated or lacks some nodes' entries. It writes to stderr, so that stdout holds only the list.
// filter is the command's flag that narrows the list.
func warnIfIncomplete(w *cli, listed, total int, unresponsive []string, filter string) {
	if listed < total {
		writeRow(w.stderr, fmt.Sprintf("warning: listed %d of %d entries; raise --limit or filter with %s", listed, total, filter))
	}
	if len(unresponsive) > 0 {
		writeRow(w.stderr, "warning: the list may be incomplete: no response from "+strings.Join(unresponsive, ", ")+"; see 'trunkline members'")
	}
}

type sessionsCommand struct {
	roomFlags
	sessionListFlags
}

func (c *sessionsCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := cmp.Or(checkRoom(c.Room), checkLimit(c.Limit)); err != nil {
		return err
	}
	list, err := client.Sessions(ctx, admin.Filter{App: app, Room: c.Room, User: c.User, Limit: c.Limit})
	if err != nil {
		return err
	}

	defer warnIfIncomplete(w, len(list.Sessions), list.Total, list.Unresponsive, "--user")
	return c.print(w, list, func(t io.Writer) {
		writeRow(t, "SESSION", "USER", "NAME", "NODE", "TRANSPORT", "RTT", "AGE")
		for _, s := range list.Sessions {
			age := max(time.Since(s.JoinedAt), 0).Round(time.Second)
			writeRow(t, s.SessionID, s.User, orDash(s.Name), s.NodeID, s.Transport, formatOr("%.2fms", s.RTTMillis, "-"), age)
		}
	})
}

type disconnectsCommand struct {
	adminFlags
	outputFlags
	appFilter
	Room string `help:"Name or ID of the room to filter by. Default: all rooms." placeholder:"ROOM"`
	sessionListFlags
}

func (c *disconnectsCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	if err := checkLimit(c.Limit); err != nil {
		return err
	}
	if err := checkRoom(c.Room); c.Room != "" && err != nil {
		return err
	}

	list, err := client.Disconnects(ctx, admin.Filter{App: app, Room: c.Room, User: c.User, Limit: c.Limit})
	if err != nil {
		return err
	}

	defer warnIfIncomplete(w, len(list.Disconnects), list.Total, list.Unresponsive, "--user")
	return c.print(w, list, func(t io.Writer) {
		writeRow(t, "TIME", "USER", "NAME", "ROOM", "APP", "NODE", "DURATION", "CODE", "FAULT", "REASON")
		for _, d := range slices.Backward(list.Disconnects) { // newest last, as in a log
			duration := "rejected"
			if !d.Rejected {
				duration = d.Time.Sub(d.JoinedAt).Round(time.Second).String()
			}
			writeRow(t, d.Time.Local().Format(time.Stamp), orDash(d.User), orDash(d.Name), orDash(cmp.Or(d.RoomName, d.Room)),
				orDash(names(d.App)), d.NodeID, duration, d.Code, d.Fault, d.Reason)
		}
	})
}

type disconnectCommand struct {
	roomFlags
	Session string `arg:"" help:"ID of the session, as listed by 'trunkline sessions'."`
}

func (c *disconnectCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := checkRoom(c.Room); err != nil {
		return err
	}
	if c.Session == "" {
		return usageErrorf("the session ID is empty; use an ID from 'trunkline sessions ROOM'")
	}
	result, err := client.DisconnectSession(ctx, app, c.Room, c.Session)
	return c.printResult(w, result, err, func(t io.Writer) { writeRow(t, "disconnected session "+c.Session) })
}

type closeRoomCommand struct {
	roomFlags
	KeepProcess bool `help:"Whether the room's process keeps running, with all that it has in memory."`
}

func (c *closeRoomCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := checkRoom(c.Room); err != nil {
		return err
	}

	closeRoom := client.CloseRoom
	if c.KeepProcess {
		closeRoom = client.DisconnectAll
	}
	result, err := closeRoom(ctx, app, c.Room)
	if err != nil {
		return err
	}
	err = c.print(w, result, func(t io.Writer) { writeRow(t, fmt.Sprint("disconnected sessions: ", result.Closed)) })
	if len(result.Unresponsive) > 0 {
		return fmt.Errorf("close room %q: no response from %s; check 'trunkline members' and retry", c.Room, strings.Join(result.Unresponsive, ", "))
	}
	return err
}
