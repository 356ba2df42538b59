package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

type storeDiscardCommand struct {
	storeFlags
	Rooms []string `arg:"" name:"room" help:"Names or IDs of the rooms."`
}

func (*storeDiscardCommand) Help() string {
	return `A file-level copy of a store in use, as by rsync, can miss the state of a busy room. Such a room does not load, and 'store list'
shows it as unreadable. This command deletes it, so that it starts empty. It changes no other room.`
}

func (c *storeDiscardCommand) Run(ctx context.Context, w *cli) error {
	for _, room := range c.Rooms {
		if err := checkStoredRoom(room); err != nil {
			return err
		}
	}
	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)
	if _, err := store.ListRooms(ctx, bucket); err != nil {
		return adviseOnLocation(ctx, bucket, err)
	}

	var failures []error
	for _, room := range c.Rooms {
		err := store.DiscardLost(ctx, forWriting(bucket), room)
		if err == nil {
			_, err = fmt.Fprintf(w.stdout, "Room %q is deleted, and starts empty at its next load.\n", room)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}
