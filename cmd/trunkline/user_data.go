package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/server"
	"github.com/trunkline-edge/trunkline/wire"
)

// userFlags holds the flags and the argument of the commands for one user's data.
type userFlags struct {
	adminFlags
	appSecretFlag
	userIDFlag
	App  string `help:"Name, ID or ID prefix of the app. Default: dev." placeholder:"APP"`
	User string `arg:"" help:"User ID (not the display name), as shown in the USER column of 'trunkline events'."`
}

func (f *userFlags) selectedApp() string { return f.App }

// checkUser returns an error if the user argument is no known ID, but matches users in another way, such as by display name. Users choose
// their names, so a name must never select personal data.
func (f *userFlags) checkUser(ctx context.Context, client *admin.Client, app appID) error {
	match, err := f.matchUser(ctx, client, appOrDev(app), f.User)
	return cmp.Or(err, match.requireID())
}

func appOrDev(app appID) appID { return cmp.Or(app, wire.AppIDOf(server.DevSecret).String()) }

type userExportCommand struct{ userFlags }

type userExport struct {
	User string `json:"user"`
	admin.UserData
	Events    []admin.Event      `json:"events"`
	Missing   []admin.MissingDay `json:"missing"` // the days on which the log did not keep this user
	KeptSince time.Time          `json:"keptSince,omitzero"`
	Silent    []admin.Silence    `json:"silent"`
}

func (c *userExportCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	if err := c.checkUser(ctx, client, app); err != nil {
		return err
	}

	data, err := client.UserData(ctx, appOrDev(app), c.User)
	if err != nil {
		return err
	}
	all, err := allEventsOf(ctx, client, admin.EventQuery{App: data.App, User: c.User})
	if failure, ok := errors.AsType[*admin.Failure](err); ok && failure.Code == admin.NotFound.Name { // --usage off
		writeRow(w.stderr, "warning: the export has no events: "+failure.Message)
	} else if err != nil {
		return err
	}

	if data.Login == nil && len(data.Disconnects)+len(all.Events) == 0 {
		writeRow(w.stderr, "warning: "+errNoUserData(names(data.App), c.User).Error())
	}
	defer warnIfIncomplete(w, 0, 0, data.Unresponsive, "")
	defer warnOfMissingEvents(w, all, names, nil)
	return printJSON(w.stdout, userExport{c.User, data, all.Events, all.Missing, all.KeptSince, all.Silent})
}

// allEventsOf reads all pages of the stored events of the user ID q.User, and returns them by time, with the gaps in the log. It omits the
// events of users who have that ID as their display name.
func allEventsOf(ctx context.Context, client *admin.Client, q admin.EventQuery) (admin.EventList, error) {
	all := admin.EventList{Events: []admin.Event{}, Missing: []admin.MissingDay{}, Silent: []admin.Silence{}}
	q.From = time.Unix(0, 0)
	q.After = admin.CursorStart
	for {
		page, err := client.Events(ctx, q)
		if err != nil {
			return all, err
		}

		all.Events = append(all.Events, slices.DeleteFunc(page.Events, func(e admin.Event) bool { return e.User != q.User })...)
		if q.After == admin.CursorStart { // the first page describes the whole range
			all.Missing = append(all.Missing, slices.DeleteFunc(page.Missing, func(m admin.MissingDay) bool { return !m.UserMissing })...)
			all.Silent = append(all.Silent, page.Silent...)
			all.KeptSince = page.KeptSince
		}

		q.After = page.Cursor
		if !page.More {
			slices.SortStableFunc(all.Events, func(a, b admin.Event) int { return a.Time.Compare(b.Time) })
			return all, nil
		}
	}
}

type userDeleteCommand struct {
	userFlags
	outputFlags
	confirmFlag
}

func (c *userDeleteCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID, names appNames) error {
	app = appOrDev(app)
	if err := c.checkUser(ctx, client, app); err != nil {
		return err
	}

	warning := fmt.Sprintf("This deletes the login record, events and disconnects of user %q in app %s on every node.", c.User, names(app))
	if err := c.confirm(w, warning, "'delete'", "delete"); err != nil {
		return err
	}

	// Look for data before it is deleted, so that an ID without any data can be reported as an error afterwards.
	found := mayHaveData(ctx, client, app, c.User)
	result, err := client.DeleteUser(ctx, app, c.User)
	if err != nil {
		return err
	}

	if len(result.Unresponsive) > 0 {
		writeRow(w.stderr, "warning: no response from "+strings.Join(result.Unresponsive, ", ")+
			"; stored data is deleted there automatically, but repeat the command for a node that returns without a restart")
	}
	if result.OpenSessions > 0 {
		writeRow(w.stderr, fmt.Sprintf("warning: the nodes keep recording the user's open sessions (%d); repeat the command after they end", result.OpenSessions))
	}
	if !found && len(result.Unresponsive) == 0 {
		return errNoUserData(names(app), c.User)
	}

	return c.print(w, result, func(t io.Writer) {
		writeRow(t, fmt.Sprintf("deleted the data of user %q in app %s", c.User, names(app)))
		if result.Ban != nil {
			writeRow(t, "The user's ban stays until "+result.Ban.Expires.Format(time.RFC3339)+". Lift it with 'trunkline users unban'.")
		}
	})
}

// mayHaveData asks the cluster whether an app has a login, event or disconnect of a user ID. An error or a gap in the log counts as yes.
func mayHaveData(ctx context.Context, client *admin.Client, app appID, user string) bool {
	data, err := client.UserData(ctx, app, user)
	if err != nil || data.Login != nil || len(data.Disconnects) > 0 {
		return true
	}
	all, err := allEventsOf(ctx, client, admin.EventQuery{App: app, User: user})
	return err != nil || len(all.Events)+len(all.Missing) > 0
}

func errNoUserData(app, user string) error {
	return fmt.Errorf("app %s has no login, event or disconnect of the user ID %q; check --app, or find a name's ID with 'trunkline events --user NAME'",
		app, user)
}
