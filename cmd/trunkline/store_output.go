package main

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

// previewLength is the number of characters of a room's content that a list shows.
const previewLength = 48

// storedRoomList is the output of 'store list': one page of rooms, and the cursor for the next page.
type storedRoomList struct {
	Rooms []storedRoom `json:"rooms"`
	Next  string       `json:"next,omitempty"` // the value of --after for the next page
}

// storedRoom describes a stored room, its alarm and its content, as the output of 'store show' and as an entry of 'store list'.
type storedRoom struct {
	Room          string       `json:"room"`
	Name          string       `json:"name,omitempty"`
	Kind          string       `json:"kind,omitempty"`
	Status        string       `json:"status"`                 // "saved", "empty", "deleted" or "unreadable"
	Epoch         uint64       `json:"epoch,omitempty,string"` // a string, because JavaScript would round the number
	Alarm         *storedAlarm `json:"alarm,omitempty"`
	UnsentPosts   int          `json:"unsentPosts,omitempty"`
	DeadLetters   int          `json:"deadLetters,omitempty"`
	Size          int          `json:"size"`
	Content       *string      `json:"content,omitempty"`       // if it is text
	ContentBase64 []byte       `json:"contentBase64,omitempty"` // if it is binary
	Error         string       `json:"error,omitempty"`

	preview string
}

type storedAlarm struct {
	Time    time.Time `json:"time"`
	Retries uint8     `json:"retries"`
}

// describeStoredRoom converts a stored room for the output, with its status ("saved", "empty" or "deleted") and its alarm. It keeps only a
// preview of the content, so that a long list needs little memory.
func describeStoredRoom(room store.Room) storedRoom {
	out := storedRoom{
		Room: room.ID.String(), Name: room.Name, Kind: room.Kind, Status: "saved", Epoch: uint64(room.Epoch), UnsentPosts: room.UnsentPosts,
		DeadLetters: room.DeadLetters, Size: len(room.Content),
	}

	switch {
	case room.Deleted:
		out.Status = "deleted"
	case room.Content == nil:
		out.Status = "empty"
	case !isText(room.Content):
		out.preview = "(binary)"
	default:
		out.preview = preview(stateOf(room.Content))
	}

	if room.Alarm.Time != 0 {
		out.Alarm = &storedAlarm{Time: time.UnixMilli(room.Alarm.Time).UTC(), Retries: room.Alarm.Retries}
	}
	return out
}

func preview(text []byte) string {
	start := fmt.Sprintf("%.*s", previewLength, text)
	if len(start) < len(text) {
		return start + "..."
	}
	return start
}

// stateOf returns the game's state within a typed room's record of any format, and any other content unchanged.
func stateOf(content []byte) []byte {
	var record struct {
		Phase string
		State json.RawMessage
	}
	switch {
	case !bytes.HasPrefix(content, []byte(`{"typedRoom":`)) || json.Unmarshal(content, &record) != nil:
	case record.Phase == "missing":
		return []byte("(not created)")
	case record.Phase == "deleted":
		return []byte("(deleted)")
	case record.State != nil:
		return record.State
	}
	return content
}

func (r storedRoom) withContent(content []byte) storedRoom {
	if !isText(content) {
		r.ContentBase64 = content
	} else if content != nil {
		r.Content = new(string(content))
	}
	return r
}

func isText(content []byte) bool { return utf8.Valid(content) && !bytes.Contains(content, []byte{0}) }

// write prints the list as a table. It adds the columns for kinds, unsent posts and dead letters only if a room has any of them.
func (l storedRoomList) write(t io.Writer) {
	isWide := slices.ContainsFunc(l.Rooms, func(r storedRoom) bool { return r.Kind != "" || r.UnsentPosts > 0 || r.DeadLetters > 0 })
	row := func(room, name, kind, status, epoch, alarm, posts, letters, size, content any) {
		if isWide {
			writeRow(t, room, name, kind, status, epoch, alarm, posts, letters, size, content)
		} else {
			writeRow(t, room, name, status, epoch, alarm, size, content)
		}
	}

	row("ROOM", "NAME", "KIND", "STATUS", "EPOCH", "ALARM", "UNSENT POSTS", "DEAD LETTERS", "BYTES", "CONTENT")
	for _, r := range l.Rooms {
		row(r.Room, orDash(r.Name), orDash(r.Kind), r.Status, formatOr("%d", r.Epoch, "-"), r.Alarm.format(), r.UnsentPosts, r.DeadLetters,
			r.Size, cmp.Or(r.preview, r.Error, "-"))
	}
	if l.Next != "" {
		writeRow(t, "more: --after "+l.Next)
	}
}

func (r storedRoom) write(t io.Writer) {
	writeRow(t, "room", r.Room)
	writeRow(t, "name", orDash(r.Name))
	if r.Kind != "" {
		writeRow(t, "kind", r.Kind)
	}
	writeRow(t, "status", r.Status)
	writeRow(t, "epoch", r.Epoch)
	writeRow(t, "alarm", r.Alarm.format())
	if r.UnsentPosts > 0 {
		writeRow(t, "unsent posts", r.UnsentPosts)
	}
	if r.DeadLetters > 0 {
		writeRow(t, "dead letters", r.DeadLetters)
	}
	writeRow(t, "bytes", r.Size)
}

func (a *storedAlarm) format() string {
	if a == nil {
		return "-"
	}
	text := a.Time.Local().Format(time.DateTime)
	if a.Retries > 0 {
		text += fmt.Sprintf(" (retry %d)", a.Retries)
	}
	return text
}

// formatContent returns a room's content as a paragraph that is safe for a terminal: text with escaped control characters, or a hex dump.
func formatContent(content []byte) string {
	switch {
	case len(content) == 0:
		return ""
	case isText(content):
		return "\n" + strings.TrimSuffix(escapeControls(string(content)), "\n") + "\n"
	}
	return "\n" + hex.Dump(content)
}
