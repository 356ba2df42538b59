package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/wire"
)

// storeClaimCommand repairs a room that was stored without its name, by giving the name to the stored content or deleting that content.
// The room's callers have used its ID, although the name selects a kind. Backends refuse callers who address such a room by name, because
// the kind's handlers have not written its content.
type storeClaimCommand struct {
	storeFlags
	Name    string `arg:"" help:"Name of the room."`
	App     string `help:"Full ID of the room's app." placeholder:"ID" required:""`
	Keep    bool   `help:"Whether to give the name to the stored content and its unsent posts."`
	Discard bool   `help:"Whether to delete the stored content, with its alarm, unsent posts and dead letters."`
}

func (c *storeClaimCommand) Run(ctx context.Context, w *cli) error {
	id, err := c.resolveRoom()
	if err != nil {
		return err
	}
	if c.Keep == c.Discard {
		return usageErrorf("pass either --keep or --discard. --keep gives the name and its kind to what the room has stored, and so trusts "+
			"whatever a stranger may have written by the room's ID. --discard deletes it. Look first with 'trunkline store show %v'", id)
	}

	bucket, err := c.location().open(ctx)
	if err != nil {
		return err
	}
	defer closeBucket(bucket)

	room, err := c.readClaimable(ctx, bucket, id)
	if err != nil {
		return err
	}
	err = c.claim(ctx, forWriting(bucket), room)
	if errors.Is(err, store.ErrFenced) {
		return fmt.Errorf("a backend has opened room %q meanwhile; run the command again", c.Name)
	} else if err != nil {
		return fmt.Errorf("claim room %q: %w", c.Name, err)
	}

	if c.Keep {
		_, err = fmt.Fprintf(w.stdout, "Room %v now has the name %q, and gains the name's kind at its next load.\n", id, c.Name)
	} else {
		_, err = fmt.Fprintf(w.stdout, "Room %v is deleted. The next caller of %q gets an empty room.\n", id, c.Name)
	}
	return err
}

func (c *storeClaimCommand) resolveRoom() (wire.RoomID, error) {
	id, err := roomOfApp(c.App, c.Name)
	if err == nil && id.String() == c.Name {
		return 0, usageErrorf("%q is the room's ID; pass the name that the backend's log shows", c.Name)
	}
	return id, err
}

// readClaimable reads a room from the store. It fails if the room is missing, or needs no claim because it has a name or a kind already, or
// is empty. It writes nothing, so a refusal disturbs no backend.
func (c *storeClaimCommand) readClaimable(ctx context.Context, bucket listableBucket, id wire.RoomID) (store.Room, error) {
	room, err := store.ReadRoom(ctx, bucket, id.String())
	if errors.Is(err, store.ErrNoRoom) {
		if _, err := store.ListRooms(ctx, bucket); err != nil { // the room may be missing because the location is wrong
			return room, adviseOnLocation(ctx, bucket, err)
		}
		return room, fmt.Errorf("room %q is not in the store; check the name and --app", c.Name)
	} else if err != nil {
		return room, adviseOnLocation(ctx, bucket, err)
	}

	if err := checkClaimable(room); err != nil {
		return room, fmt.Errorf("claim room %q: %w", c.Name, err)
	}
	return room, nil
}

func checkClaimable(room store.Room) error {
	switch {
	case room.Name != "" && room.Name != room.ID.String():
		return errors.New("it already has its name, and needs no claim")
	case room.Kind != "":
		return fmt.Errorf("it already has the kind %s, which never changes", room.Kind)
	case room.Content == nil && room.UnsentPosts == 0 && room.DeadLetters == 0:
		return errors.New("it has neither content nor unsent posts, and needs no claim")
	}
	return nil
}

// claim writes the room's name into its stored content and unsent posts, or deletes both with --discard. It fails if the room no longer
// needs a claim. It opens the room in its stored epoch, which fences a backend that runs the room, but lets that backend open it again.
func (c *storeClaimCommand) claim(ctx context.Context, bucket store.Bucket, room store.Room) error {
	writer, state, err := store.Open(ctx, bucket, room.ID, room.Epoch)
	if err != nil {
		return err
	}

	// Check the room again, because its backend may have committed or deleted it since it was read.
	opened := store.Room{
		ID: room.ID, Name: state.Name, Kind: state.Kind, Content: state.Content,
		UnsentPosts: len(state.Outbox.Posts), DeadLetters: len(state.Outbox.DeadLetters),
	}
	if state.Content == nil {
		opened.Name = state.Outbox.Name
	}
	if err := checkClaimable(opened); err != nil {
		return err
	}

	// Carry over the room's requests, post counter and senders, so that no post is handled twice. --discard deletes content and unsent posts.
	remains := store.Remains{Requests: state.Requests, Outbox: state.Outbox, Senders: state.Senders}
	if c.Discard {
		remains.Outbox = store.Outbox{LastCounter: state.Outbox.LastCounter}
		return writer.DeleteLeaving(ctx, remains)
	}

	if state.Outbox.NeedsSender() {
		remains.Outbox.Name = c.Name
	}
	if state.Content == nil {
		return writer.DeleteLeaving(ctx, remains)
	}
	state.Name = c.Name
	state.Outbox = remains.Outbox
	return writer.Commit(ctx, state)
}

// forWriting returns a directory bucket as an ownerKeepingDir if this process runs as root, so that the backends can read its new files.
// It returns the bucket unchanged if it is no directory, or if the process is not root.
func forWriting(bucket store.Bucket) store.Bucket {
	if dir, isDir := bucket.(store.Dir); isDir && os.Geteuid() == 0 {
		return ownerKeepingDir{dir}
	}
	return bucket
}

// ownerKeepingDir wraps a store's directory, and changes the owner of each new file to the owner of the file's folder, because a backend
// could not read a file that belongs to root.
type ownerKeepingDir struct{ store.Dir }

func (d ownerKeepingDir) Create(ctx context.Context, folder, name string, data []byte) error {
	root, err := os.OpenRoot(string(d.Dir))
	if err != nil {
		return err
	}
	defer root.Close()
	info, err := root.Stat(folder)
	if err != nil {
		return err
	}

	err = d.Dir.Create(ctx, folder, name, data)
	user, group, hasOwner := osfile.Owner(info)
	if err != nil || !hasOwner {
		return err
	}
	return root.Lchown(filepath.Join(folder, name), user, group)
}
