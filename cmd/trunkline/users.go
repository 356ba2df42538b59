package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
)

type usersCommand struct {
	Ban    banCommand        `cmd:"" help:"Disconnect a user on every node, and reject the user until the ban expires."`
	Unban  unbanCommand      `cmd:"" help:"Lift a user's ban."`
	Bans   banListCommand    `cmd:"" help:"List an app's banned users."`
	Export userExportCommand `cmd:"" help:"Print all data that the cluster keeps about a user, as JSON."`
	Delete userDeleteCommand `cmd:"" help:"Delete a user's login record, events and disconnects on every node. A ban stays."`
}

type banCommand struct {
	adminFlags
	outputFlags
	devAppFlag
	userIDFlag
	User   string      `arg:"" help:"ID of the user, or a display name that only one recent user has."`
	For    banDuration `help:"Duration of the ban, such as 10m, 30d or 'forever'. Required." placeholder:"TIME"`
	Reason string      `help:"Explanation that the user's clients receive, at most 64 bytes." placeholder:"TEXT"`
}

// banDuration is a server.Duration that also accepts "forever", for the longest ban that a node allows.
type banDuration struct {
	server.Duration
	isSet bool
}

func (d *banDuration) UnmarshalText(text []byte) error {
	d.isSet = true
	if string(text) == "forever" {
		text = []byte("36500d")
	}
	return d.Duration.UnmarshalText(text)
}

func (c *banCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if !c.For.isSet {
		return usageErrorf("a ban needs a duration; add --for 7d, or --for forever")
	}

	match, err := c.matchUser(ctx, client, app, c.User)
	if err != nil {
		return err
	}
	user, err := match.resolve(w)
	if err != nil {
		return err
	}

	seconds := int64(time.Duration(c.For.Duration) / time.Second)
	ban, err := client.BanUser(ctx, app, admin.BanRequest{User: user, DurationSeconds: seconds, Reason: c.Reason})
	if err != nil {
		return err
	}

	if !match.isID && user == c.User {
		w.warn(fmt.Sprintf("no recent user has the ID or name %q, so the ban applies only to a user who logs in with this ID", user))
	}
	return c.print(w, ban, func(t io.Writer) { writeBans(t, ban) })
}

type unbanCommand struct {
	adminFlags
	outputFlags
	devAppFlag
	userIDFlag
	User string `arg:"" help:"ID of the user, from 'trunkline users bans', or a display name that only one recent user has."`
}

func (c *unbanCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	match, err := c.matchUser(ctx, client, app, c.User)
	if err != nil {
		return err
	}
	c.User, err = match.resolve(w)
	if err != nil {
		return err
	}
	err = client.UnbanUser(ctx, app, c.User)
	return c.printResult(w, map[string]string{"unbanned": c.User}, err, func(t io.Writer) { writeRow(t, "unbanned", c.User) })
}

type banListCommand struct {
	queryFlags
	devAppFlag
}

func (c *banListCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	list, err := client.Bans(ctx, app)
	return c.printResult(w, list, err, func(t io.Writer) { writeBans(t, list.Bans...) })
}

func writeBans(t io.Writer, bans ...admin.Ban) {
	writeRow(t, "USER", "BANNED UNTIL", "REASON")
	for _, b := range bans {
		writeRow(t, b.User, b.Expires.Format(time.RFC3339), orDash(b.Reason))
	}
}
