package main

import (
	"context"
	"fmt"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/wire"
)

type roomRetryCommand struct {
	adminFlags
	outputFlags
	appFilter
	All  bool   `help:"Whether to retry all rooms of the app."`
	Room string `arg:"" optional:"" help:"Name or ID of the room."`
}

func (c *roomRetryCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if c.All == (c.Room != "") {
		return usageErrorf("name a room, or else pass --all")
	}
	if c.All {
		retried, err := client.RetryAllRooms(ctx, app)
		if err != nil {
			return err
		}
		return c.print(w, retried, func(t io.Writer) {
			writeRow(t, fmt.Sprintf("Rooms that reach their backends again: %d", len(retried.Rooms)))
		})
	}

	if err := checkRoom(c.Room); err != nil {
		return err
	}
	crash, err := client.RetryRoom(ctx, app, c.Room)
	if err != nil {
		return err
	}
	return c.print(w, crash, func(t io.Writer) { writeRow(t, "Room "+c.Room+" reaches its backends again.") })
}

// crashActions maps each action that the nodes take against a room that has crashed a backend to a sentence that explains it to the user.
var crashActions = map[string]string{
	"message_dropped": "The message was dropped, and its sender was told.",
	"alarm_failed":    "That counts as a failed run of the alarm.",
	"user_refused":    "That user cannot join.",
	"request_refused": "That request is refused.",
	"quarantined":     "The room is quarantined.",
	"lifted":          "The room reaches its backends again.",
}

func describeCrash(crash admin.RoomCrash) string {
	cause, action := fmt.Sprintf("Its handler %q crashed or blocked", crash.Handler), crashActions[crash.Action]
	if crash.Function != "" {
		cause = fmt.Sprintf("Its function %q blocked", crash.Function)
	}
	if crash.Handler == wire.HandlerWork.String() && crash.Action == "message_dropped" {
		action = "That background work has failed, and does not run again."
	}
	text := fmt.Sprintf("%s a backend at %s. %s", cause, formatTime(crash.Time), action)
	if !crash.RetryAt.IsZero() {
		text += fmt.Sprintf(" The next try is at %s, or after a deploy or 'trunkline rooms retry'.", formatTime(crash.RetryAt))
	}
	return text
}

func describeSuspect(suspect admin.RoomSuspect) string {
	return fmt.Sprintf("Its handler %q was running in a crash, and its backend last crashed at %s. "+
		"Outside 'trunkline dev', that call may wait until a backend has stayed up for some seconds.", suspect.Handler, formatTime(suspect.Time))
}
