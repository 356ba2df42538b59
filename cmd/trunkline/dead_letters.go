package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
)

type deadLettersCommand struct {
	roomFlags
	Resend  string `placeholder:"NUMBER|all" xor:"action" help:"Dead letter to send again, as a new post."`
	Discard string `placeholder:"NUMBER|all" xor:"action" help:"Dead letter to delete."`
}

func (c *deadLettersCommand) Run(ctx context.Context, w *cli, client *admin.Client, app appID) error {
	if err := checkRoom(c.Room); err != nil {
		return err
	}
	req, err := c.request()
	if err != nil {
		return err
	}

	letters, err := client.DeadLetters(ctx, app, c.Room, req)
	return c.printResult(w, letters, err, func(t io.Writer) {
		switch req.Action {
		case "resend":
			writeRow(t, "Resent. A post that fails again becomes a new dead letter.")
		case "discard":
			writeRow(t, "Discarded.")
		}
		if letters.Count == 0 {
			writeRow(t, fmt.Sprintf("Room %q has no dead letters.", c.Room))
			return
		}
		writeDeadLetters(t, c.Room, letters, time.Now())
	})
}

func (c *deadLettersCommand) request() (admin.DeadLetterRequest, error) {
	action, which := "resend", c.Resend
	if c.Discard != "" {
		action, which = "discard", c.Discard
	}

	switch which {
	case "":
		return admin.DeadLetterRequest{}, nil
	case "all":
		return admin.DeadLetterRequest{Action: action, All: true}, nil
	}
	number, err := strconv.ParseUint(which, 10, 64)
	if err != nil || number == 0 {
		return admin.DeadLetterRequest{}, fmt.Errorf("invalid --%s %q: pass the number of a dead letter, or all", action, which)
	}
	return admin.DeadLetterRequest{Action: action, Number: number}, nil
}

func writeDeadLetters(t io.Writer, room string, letters admin.DeadLetters, now time.Time) {
	writeRow(t, fmt.Sprintf("It keeps %s that failed, as dead letters:", countPosts(letters.Count)))
	for _, l := range letters.List {
		age := now.Sub(l.Time).Round(time.Second)
		writeRow(t, fmt.Sprintf("  %d. To %q, %v ago, %s: %q. Data: %q", l.Number, l.Target, age, describeLetterReason(l.Reason), l.Detail, l.Data))
	}
	if hidden := letters.Count - len(letters.List); hidden > 0 {
		writeRow(t, fmt.Sprintf("  %d more follow.", hidden))
	}

	writeRow(t, "  To send one again: trunkline rooms dead-letters --resend NUMBER "+roomArgument(room))
	writeRow(t, "  To delete one: trunkline rooms dead-letters --discard NUMBER "+roomArgument(room))
}

// writeUnknownLetters tells how to find the dead letters of an unloaded room, of which the cluster keeps no record.
func writeUnknownLetters(t io.Writer, room string, e admin.RoomExplanation) {
	isUnloaded := slices.Contains([]string{"resting", "removed", "free"}, e.Room.Status)
	if isUnloaded && e.Retries == nil {
		writeRow(t, "Only its store knows whether it has dead letters. To load it and list them: trunkline rooms dead-letters "+roomArgument(room))
	}
}

func roomArgument(room string) string {
	name := quoteRoom(room, "ROOM")
	if strings.HasPrefix(room, "-") {
		return "-- " + name
	}
	return name
}

// describeLetterReason prints no text of the backend. It treats an unknown reason as "unreachable", which is the cautious reading.
func describeLetterReason(reason string) string {
	if reason == "refused" || reason == "failed" {
		return reason
	}
	return "unconfirmed, so resending may apply it twice"
}
