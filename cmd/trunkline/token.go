package main

import (
	"context"
	"errors"
	"io"

	"github.com/trunkline-edge/trunkline/admin"
)

type tokenCommand struct {
	adminFlags
	outputFlags
	devAppFlag
	User string  `help:"User ID for the token. If omitted, the token identifies a new anonymous user." placeholder:"ID"`
	Name string  `help:"Display name of the user." placeholder:"NAME"`
	Room *string `help:"Name of the only room that the token opens. Default: all rooms of the app." placeholder:"NAME"`
	Link bool    `help:"Whether to print a link that logs a browser in at the room's own host, instead of the token. Requires --room."`
}

// room returns the value of --room, or "" without that flag. It rejects an empty value, and --link without --room.
func (c *tokenCommand) room() (string, error) {
	switch {
	case c.Room == nil && c.Link:
		return "", usageErrorf("--link requires --room, such as --room lobby")
	case c.Room == nil:
		return "", nil
	case *c.Room == "": // a script's unset variable must not open all rooms
		return "", usageErrorf("--room is empty; name a room, or omit the flag for a token that opens all rooms")
	}
	return *c.Room, nil
}

func (c *tokenCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	room, err := c.room()
	if err != nil {
		return err
	}

	token, err := client.MintToken(ctx, app, admin.TokenRequest{User: c.User, Name: c.Name, Room: room})
	if err != nil {
		return err
	}
	if token.NeedsRoom {
		w.warn("the app's rooms have hosts of their own, so only its ordinary routes take a token for all rooms; add --room")
	}

	text := token.Token
	if c.Link {
		text = token.Link
	}
	if text == "" {
		return errors.New("the room has no host of its own that takes tokens; give the app a wildcard with 'trunkline apps route set', " +
			"or start 'trunkline dev --room host'")
	}
	return c.print(w, token, func(t io.Writer) { writeRow(t, text) })
}
