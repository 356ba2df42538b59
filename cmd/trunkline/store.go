package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

type storeCommand struct {
	List    storeListCommand    `cmd:"" help:"List the saved rooms, with the start of their content."`
	Show    storeShowCommand    `cmd:"" help:"Print a saved room's content, kind, alarm and epoch."`
	Claim   storeClaimCommand   `cmd:"" help:"Give a room that was saved without a name its name, or delete it."`
	Discard storeDiscardCommand `cmd:"" help:"Accept the loss of rooms whose state is missing, so that they start empty."`
	Copy    storeCopyCommand    `cmd:"" help:"Back up, move or restore a store, between directories, PostgreSQL and S3."`

	Probe    storeProbeCommand    `cmd:"" help:"Fail if a running backend uses a store."`
	SetAside storeSetAsideCommand `cmd:"" help:"Give a store in PostgreSQL another prefix, to make room for a restore."`
}

type storeListCommand struct {
	storeFlags
	outputFlags
	Limit int    `help:"Maximum number of rooms to list, from 1 to 10000." placeholder:"N" default:"1000"`
	After string `help:"Pagination cursor, as printed at the end of the previous page." placeholder:"ROOM"`
}

func (c *storeListCommand) Run(ctx context.Context, w *cli) error {
	if err := checkLimit(c.Limit); err != nil {
		return err
	}
	bucket, err := c.openToRead(ctx, w)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)

	ids, err := c.listFromCursor(ctx, bucket)
	if c.JSON && isMissingStore(err) { // so that a script can tell this failure from a database that is down
		_ = printJSON(w.stdout, map[string]bool{"missing": true})
	}
	if err != nil {
		return err
	}
	var list storedRoomList
	if len(ids) > c.Limit {
		ids = ids[:c.Limit]
		list.Next = ids[c.Limit-1].String()
	}

	rooms := c.readRooms(ctx, bucket, ids)
	if c.JSON {
		list.Rooms, err = streamRoomsAsJSON(w.stdout, rooms, list.Next)
	} else {
		list.Rooms = slices.Collect(rooms) // the columns' widths depend on all rooms, of which only the previews are kept
		err = c.print(w, list, list.write)
	}
	if err != nil {
		return err
	}

	if i := slices.IndexFunc(list.Rooms, func(room storedRoom) bool { return room.Error != "" }); i >= 0 {
		return fmt.Errorf("not every room is readable: %s", list.Rooms[i].Error)
	}
	return nil
}

func isMissingStore(err error) bool {
	failure, isFromPostgres := errors.AsType[*pgconn.PgError](err)
	return errors.Is(err, store.ErrNoStore) || isFromPostgres && failure.Code == undefinedTable
}

func (c *storeListCommand) listFromCursor(ctx context.Context, bucket listableBucket) ([]wire.RoomID, error) {
	after, err := wire.ParseRoomID(c.After)
	if c.After != "" && err != nil {
		return nil, usageErrorf("invalid --after: %w", err)
	}
	ids, err := store.ListRooms(ctx, bucket)
	if err != nil {
		return nil, adviseOnLocation(ctx, bucket, err)
	}
	return slices.DeleteFunc(ids, func(id wire.RoomID) bool { return c.After != "" && id <= after }), nil
}

type storeShowCommand struct {
	storeFlags
	outputFlags
	Room string `arg:"" help:"Name or ID of the room."`
	App  string `help:"Full ID of the room's app, which saves the search for a room's name." placeholder:"ID"`
	Raw  bool   `help:"Whether to print only the content, byte for byte, for a file or a pipe."`
}

func (c *storeShowCommand) Run(ctx context.Context, w *cli) error {
	if c.Raw && c.JSON {
		return usageErrorf("--raw and --json are mutually exclusive; remove one")
	}

	room, err := c.read(ctx, w)
	if err != nil {
		return err
	}

	described := describeStoredRoom(room)
	switch {
	case c.JSON:
		return printJSON(w.stdout, described.withContent(room.Content))
	case !c.Raw:
		if err := c.print(w, described, described.write); err != nil {
			return err
		}
		_, err = io.WriteString(w.stdout, formatContent(room.Content))
	case room.Content == nil:
		err = fmt.Errorf("room %q is %s, and has no content", c.Room, described.Status)
	case isCharDevice(w.stdout) && escapeControls(string(room.Content)) != string(room.Content): // this also finds invalid UTF-8
		err = errors.New("the content is not safe for a terminal; redirect it to a file, or remove --raw")
	default:
		_, err = w.stdout.Write(room.Content)
	}
	return err
}

func (c *storeShowCommand) read(ctx context.Context, w *cli) (store.Room, error) {
	nameOrID, err := c.resolveRoom()
	if err != nil {
		return store.Room{}, err
	}
	bucket, err := c.openToRead(ctx, w)
	if err != nil {
		return store.Room{}, err
	}
	defer closeBucket(bucket)

	room, err := store.ReadRoom(ctx, bucket, nameOrID)
	if !errors.Is(err, store.ErrNoRoom) {
		return room, adviseOnLocation(ctx, bucket, err)
	}
	if _, err := store.ListRooms(ctx, bucket); err != nil { // the room may be missing because the location is wrong
		return room, adviseOnLocation(ctx, bucket, err)
	}
	return room, fmt.Errorf("room %q is not in the store; see 'trunkline store list', where a deleted room has only its ID", c.Room)
}

// resolveRoom returns the ID of the room that the argument names if --app is given, and otherwise the argument as it is.
func (c *storeShowCommand) resolveRoom() (string, error) {
	if c.App == "" {
		return c.Room, checkStoredRoom(c.Room)
	}
	id, err := roomOfApp(c.App, c.Room)
	return id.String(), err
}

func checkStoredRoom(nameOrID string) error {
	if postgresURL.MatchString(nameOrID) {
		return errMisplacedURL
	}
	return checkRoom(nameOrID)
}

// roomOfApp returns the ID of the room with the given name or ID, in the app whose full ID is the value of --app.
func roomOfApp(appFlag, nameOrID string) (wire.RoomID, error) {
	if err := checkStoredRoom(nameOrID); err != nil {
		return 0, err
	}
	app, err := wire.ParseAppID(appFlag)
	if err != nil {
		return 0, usageErrorf("invalid --app: %w; see 'trunkline apps list --json'", err)
	}
	return wire.RoomOf(app, nameOrID)
}
