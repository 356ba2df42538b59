package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

func TestInspectionIsEscapedForTerminal(t *testing.T) {
	const text = "a\x1b[2J\r\n\t\u009b\u202eb"
	value, _ := json.Marshal(map[string]string{text: text})
	var out bytes.Buffer
	testenv.Check(t, printInspection(&out, admin.Inspection{
		Name: text, Kind: text, Phase: text, Revision: text, State: value, Online: []string{text, "ann, bob"}, Methods: []string{text},
		Tasks:  []admin.RoomTask{{ID: text, Name: text, Key: text, Status: text, Input: value, Error: text}},
		Errors: []admin.RoomError{{Function: text, User: text, Message: text}},
	}))
	if strings.ContainsAny(out.String(), "\x1b\r\t\u009b\u202e") || strings.Count(out.String(), "\n") != 17 || !strings.Contains(out.String(), `"ann, bob"`) {
		t.Errorf("got %q", &out)
	}

	term := newTestCLI("")
	status := reportError(&term.cli, printCallOutcome(&term.cli, admin.RoomOutcome{Refused: text, Detail: text}, true))
	if all := term.out.String() + term.err.String(); status != exitFailed || strings.ContainsAny(all, "\x1b\r\t\u009b\u202e") {
		t.Errorf("got status %d and %q", status, all)
	}
}

func TestInspectionWithoutStateSaysWhereToReadIt(t *testing.T) {
	var out bytes.Buffer
	testenv.Check(t, printInspection(&out, admin.Inspection{Name: "board:a", State: json.RawMessage("null")}))
	if !strings.Contains(out.String(), "board:a") || !strings.Contains(out.String(), "trunkline store show") {
		t.Errorf("got %q", &out)
	}
}

func TestInspectorRejectsBadArgumentsBeforeAnyRequest(t *testing.T) {
	url := startFakeAdmin(t)
	for want, args := range map[string][]string{
		"require each other":         {"edit", "bag:ann", "--file", "-"},
		"--revision is empty":        {"delete", "bag:ann", "--yes", "--revision", ""},
		"--key is empty":             {"call", "bag:ann", "credit", "--key", ""},
		"argument 2":                 {"call", "bag:ann", "credit", `{"a":1,"b":2}`, "gold"},
		"argument 1":                 {"call", "bag:ann", "credit", "007"},
		"requires --app-secret-file": {"show", "bag:ann", "--url", url},
		"invalid --url":              {"show", "bag:ann", "--url", "localhost:8080"},
		"full ID":                    {"show", "bag:ann", "--url", url, "--app-secret-file", "secret", "--app", "shop"},
	} {
		term := newTestCLI("", "TRUNKLINE_ADMIN", url)
		if status := runCLI(t, term, append([]string{"rooms"}, args...)...); status != exitUsage || !strings.Contains(term.err.String(), want) {
			t.Errorf("%q: status %d: %s", args, status, term.err.String())
		}
	}
}

func TestStoreListPreviewsTypedState(t *testing.T) {
	const head = `"version":1,"life":"AAAAAAAA","phase":`
	for content, want := range map[string]string{
		`{"typedRoom":1,` + head + `"present","state":{"z":1,"coins":4711},"online":[]}`:                      `{"z":1,"coins":4711}`,
		`{"typedRoom":2,` + head + `"present","state":{"coins":1},"tasks":[{}],"alarmAt":5,"serverCalls":[]}`: `{"coins":1}`,
		`{"typedRoom":1,` + head + `"present","state":["` + strings.Repeat("é", 50) + `"]}`:                   `["` + strings.Repeat("é", 46) + "...",
		`{"typedRoom":1,` + head + `"missing"}`:                                                               "(not created)",
		`{"typedRoom":2,` + head + `"deleted","state":{}}`:                                                    "(deleted)",
		`{"typedRoom":1,"state":`: `{"typedRoom":1,"state":`,
		`{"state":1}`:             `{"state":1}`,
	} {
		room := describeStoredRoom(store.Room{Content: []byte(content)}).withContent([]byte(content))
		if room.preview != want || *room.Content != content || room.Size != len(content) || room.Status != "saved" {
			t.Errorf("%s: got %+v, want the preview %s", content, room, want)
		}
	}
}
