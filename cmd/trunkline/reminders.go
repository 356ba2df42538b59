package main

import (
	"context"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/protocol/roomnames"
)

type roomOverdueCommand struct {
	queryFlags
	appFilter
	Limit int `help:"Maximum number of rooms to list, from 1 to 10000." placeholder:"N" default:"1000"`
}

func (c *roomOverdueCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	if err := checkLimit(c.Limit); err != nil {
		return err
	}
	list, err := client.OverdueRooms(ctx, app, c.Limit)
	if err != nil {
		return err
	}
	defer warnIfIncomplete(w, len(list.Rooms), list.Total, list.Unresponsive, "--app")
	return c.print(w, list, func(t io.Writer) {
		table := newRoomTable(list.Rooms, func(r admin.OverdueRoom) string { return r.Name })
		writeRow(t, table.row("ROOM", "NAME", "APP", "REASON")...)
		for _, r := range list.Rooms {
			writeRow(t, table.row(r.Room, r.Name, names(r.App), r.Reason)...)
		}
	})
}

type cancelReminderCommand struct{ roomFlags }

func (c *cancelReminderCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := checkRoom(c.Room); err != nil {
		return err
	}
	room, err := client.CancelReminder(ctx, app, c.Room)
	return c.printResult(w, room, err, func(t io.Writer) {
		writeRow(t, "Room "+roomnames.Label(room.Name, c.Room)+" is no longer woken. Its alarm and its unsent posts wait until a client or a request loads it.")
	})
}
