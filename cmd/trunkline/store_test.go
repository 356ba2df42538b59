package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/formats"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// runStore runs a subcommand of 'store', and returns its standard output followed by its errors.
func runStore(t *testing.T, wantStatus int, dir string, args ...string) string {
	t.Helper()
	term := newTestCLI("")
	if status := runCLI(t, term, append([]string{"store", args[0], "--store", dir}, args[1:]...)...); status != wantStatus {
		t.Errorf("%q: status %d, want %d", args, status, wantStatus)
	}
	return term.out.String() + term.err.String()
}

func expectMatch(t *testing.T, got, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		t.Errorf("no match for %s in:\n%s", pattern, got)
	}
}

func saveRoom(t *testing.T, dir string, id wire.RoomID, name, content string) {
	t.Helper()
	writer, _, err := store.Open(t.Context(), store.Dir(dir), id, 1<<63+1)
	testenv.Check(t, err)
	testenv.Check(t, writer.Commit(t.Context(), store.State{Name: name, Content: []byte(content)}))
}

// Proves rule developers.1.
func TestStoreShowsTheRoomsOfEveryReleaseAndChangesNothing(t *testing.T) {
	t.Parallel()
	for _, release := range formats.Releases {
		if release.Level < 3 { // sdk/store has the rooms of 0.2.0
			continue
		}
		root := formats.Unpack(t, release.Commit).Path("stores")
		before := readTree(t, root)
		expectMatch(t, runStore(t, exitFailed, root, "list"), `contains the stores \["go" "js"\]`)
		expectMatch(t, runStore(t, exitFailed, root, "show", "held"), `contains the stores \["go" "js"\]`)
		for _, app := range storedApps {
			list := runStore(t, exitOK, root, "list", "--prefix", app)
			noKind, noPosts := "", "" // the table has these columns only if a room needs them
			if release.Level >= 5 {
				noKind, noPosts = " +-", " +0 +0"
				expectMatch(t, list, `\n\w+ +shop:till +shop +saved `)
				name := "owing"
				if release.Level >= 6 { // these releases store no name for a request whose room name reads as an ID
					name = "-"
				}
				expectMatch(t, list, `\nowing +`+name+` +- +saved +\d+ +- +1 +0 +11 +first;late;\n`)
				expectMatch(t, list, `\n\w+ +\S+ +\S+ +deleted +\d+ +- +1 +0 +0 +-\n`)
			}
			expectMatch(t, list, `\nresting +\S+`+noKind+` +saved +\d+ +2128-\S+ \S+`+noPosts+` +22 +message;order;release;\n`)
			expectMatch(t, list, `\nfailed .* \(retry 1\)`+noPosts+` +6 +order;\n`)
			expectMatch(t, list, `\ndeleted +-`+noKind+` +deleted +\d+ +-`+noPosts+` +0 +-\n`)
			expectMatch(t, runStore(t, exitOK, root, "show", "held", "--prefix", app), `epoch +\d+\nalarm +2128-.*\nbytes +6\n\norder;\n$`)
			expectMatch(t, runStore(t, exitOK, root, "show", "held", "--prefix", app, "--json"), `"time": "2128-06-11T08:53:20Z"`)
			expectMatch(t, runStore(t, exitFailed, root, "show", "deleted", "--prefix", app, "--raw"), "is deleted, and has no content")
		}
		if !reflect.DeepEqual(readTree(t, root), before) {
			t.Error("the commands have changed the store")
		}
	}
}

func TestStoredContentIsSafeForATerminalAndAvailableUnchanged(t *testing.T) {
	t.Parallel()
	for content, shown := range map[string]string{
		"a\x1b[2J\r\u009b\u202e\nb": `a\x1b[2J\r\u009b\u202e` + "\nb\n",
		"\x9b2J\xff":                "9b 32 4a ff",
		"\x00\x1b":                  "00 1b",
		"":                          "bytes   0\n",
	} {
		dir, name := t.TempDir(), "x\x1b[1m"
		saveRoom(t, dir, 1, name, content)
		for _, args := range [][]string{{"list"}, {"list", "--json"}, {"show", name}, {"show", name, "--json"}} {
			if out := runStore(t, exitOK, dir, args...); escapeControls(out) != out {
				t.Errorf("%q printed %q", args, out)
			}
		}
		expectMatch(t, runStore(t, exitOK, dir, "show", "1"), regexp.QuoteMeta(shown))
		if got := runStore(t, exitOK, dir, "show", "1", "--raw"); got != content {
			t.Errorf("--raw printed %q, want %q", got, content)
		}
		var list struct {
			Rooms []struct {
				Epoch, Content string
				ContentBase64  []byte
			}
		}
		testenv.Check(t, json.Unmarshal([]byte(runStore(t, exitOK, dir, "list", "--json")), &list))
		if room := list.Rooms[0]; room.Content+string(room.ContentBase64) != content || room.Epoch != "9223372036854775809" {
			t.Errorf("--json printed %+v for %q", room, content)
		}
	}
}

func TestStoreListGoesOnAfterADamagedRoom(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for id := range wire.RoomID(3) {
		saveRoom(t, dir, id, "", strings.Repeat("é", 100))
	}
	testenv.Check(t, os.Truncate(filepath.Join(dir, "room-0", "0000000000000002"), 50))
	expectMatch(t, runStore(t, exitFailed, dir, "list", "--limit", "2"),
		`\n0 +- +unreadable .*record 2 is damaged.*\n1 +- +saved .* 200 +é{48}\.\.\.\nmore: --after 1\ntrunkline: not every room`)
	expectMatch(t, runStore(t, exitOK, dir, "list", "--after", "1"), `CONTENT\n2 .*\n$`)
}

func TestStoreShowTellsTheRoomsOfTwoAppsApart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, secret := range []string{"chess", "go"} {
		id, err := wire.RoomOf(wire.AppIDOf(secret), "Main hall")
		testenv.Check(t, err)
		saveRoom(t, dir, id, "Main hall", secret)
	}
	expectMatch(t, runStore(t, exitFailed, dir, "show", "Main hall"), "several apps share the store")
	expectMatch(t, runStore(t, exitOK, dir, "show", "Main hall", "--raw", "--app", wire.AppIDOf("go").String()), "^go$")
	expectMatch(t, runStore(t, exitFailed, dir, "show", "Attic"), `room "Attic" is not in the store`)
}

func TestStoreRejectsAWrongLocation(t *testing.T) {
	t.Parallel()
	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "missing")} {
		for _, args := range [][]string{{"list"}, {"show", "1"}, {"show", "Main hall"}} {
			expectMatch(t, runStore(t, exitFailed, dir, args...), "set --store and --prefix")
		}
	}
	if entries, _ := os.ReadDir(empty); len(entries) > 0 {
		t.Errorf("the commands have created %v", entries)
	}
	for address, want := range map[string]string{
		"s3://games/chess":                                  "HTTP address",
		"postgres://ann:1/canary@127.0.0.1/db":              "percent-encode",
		"postgres://ann:canary%zz@127.0.0.1/db":             "percent-encode",
		"postgres://ann:canary@127.0.0.1/db?sslmode=always": "check its parameters",
		"host=127.0.0.1 password='canary":                   "postgres://USER",
		"postgres:/ann:canary@127.0.0.1/db":                 "a postgres:// URL",
		"ann:canary@127.0.0.1/db":                           "a postgres:// URL",
		"postgresql+psycopg://ann:canary@127.0.0.1/db":      "a postgres:// URL",
		"http://ann:canary@127.0.0.1/games":                 "no user and no query",
		"http://127.0.0.1/games?token=canary":               "no user and no query",
	} {
		if out := runStore(t, exitUsage, address, "list"); !strings.Contains(out, want) || strings.Contains(out, "canary") {
			t.Errorf("%s: got %q, want %q", address, out, want)
		}
	}
}

func TestStoreRepeatsNoMisplacedDatabaseURL(t *testing.T) {
	t.Parallel()
	for _, verb := range []string{"list", "show"} {
		out := runStore(t, exitUsage, t.TempDir(), verb, "postgres://ann:canary@127.0.0.1/db")
		if !strings.Contains(out, "pass it as --store") || strings.Contains(out, "canary") {
			t.Errorf("%s: got %q", verb, out)
		}
	}
	expectMatch(t, runStore(t, exitUsage, t.TempDir(), "list", "--table", "files"), "--table applies only to PostgreSQL")
}

func TestDatabaseURLsOfBothDriversAreRead(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"postgres://ann:a@b@127.0.0.1:6543/game?sslmode=no-verify":                     "a@b",
		"postgresql://ann:a%2Fb@127.0.0.1:6543/game?ssl=true":                          "a/b",
		"host=127.0.0.1 port=6543 user=ann password='a b' dbname=game sslmode=require": "a b",
	} {
		c, err := parsePostgresAddress(address)
		testenv.Check(t, err)
		if c.Host != "127.0.0.1" || c.Port != 6543 || c.User != "ann" || c.Database != "game" || c.Password != want || c.TLSConfig == nil || len(c.Fallbacks) > 0 {
			t.Errorf("%s: got %+v", address, c.Config)
		}
	}
}

func TestEachHostOfADatabaseGetsItsOwnConfiguration(t *testing.T) {
	t.Parallel()
	for _, address := range []string{
		"postgres://ann:a?b@c@db:1,[::1]:2/game",
		"postgres://ann:a?b@c@db:1,[::1]:2/game?",
		"postgres://ann:a?b@c@/game?host=db,::1&port=1,2&sslmode=no-verify",
		"host=db,::1 port=1,2 user=ann password=a?b@c dbname=game",
	} {
		configs, err := parsePostgresHosts(address)
		testenv.Check(t, err)
		var got []postgresHost
		for _, c := range configs {
			got = append(got, hostsOf(c)...)
			if c.Password != "a?b@c" || c.Database != "game" || len(hostsOf(c)) != 1 {
				t.Errorf("%s: got %+v", address, c.Config)
			}
		}
		if len(got) != 2 || got[0] != (postgresHost{"db", 1}) || got[1] != (postgresHost{"::1", 2}) {
			t.Errorf("%s: got the hosts %v", address, got)
		}
	}
}

func TestStoreShowsTheDeadLettersOfADeletedRoom(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	letter := wire.DeadLetter{Number: 1, Time: 1, Target: "bag:ann", Reason: "refused", Data: []byte("prize")}
	outbox := store.Outbox{LastCounter: 1, Name: "match:1", DeadLetters: []wire.DeadLetter{letter}}
	writer, _, err := store.Open(t.Context(), store.Dir(dir), 2, 7)
	testenv.Check(t, err)
	testenv.Check(t, writer.DeleteLeaving(t.Context(), store.Remains{Outbox: outbox}))
	expectMatch(t, runStore(t, exitOK, dir, "list"), `UNSENT POSTS +DEAD LETTERS .*\n2 +match:1 +- +deleted +7 +- +0 +1 +0 `)

	_, _, err = store.Open(t.Context(), store.Dir(dir), 2, 8) // as a backend that crashes before it rewrites the tombstone
	testenv.Check(t, err)
	expectMatch(t, runStore(t, exitOK, dir, "show", "2"), `(?s)\nstatus +deleted\n.*\ndead letters +1\n`)
	expectMatch(t, runStore(t, exitOK, dir, "show", "2", "--json"), `"deadLetters": 1,`)
}

func TestStoreShowsKindsAndUnsentPosts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	saveRoom(t, dir, 1, "Plain room", "old")
	writer, _, err := store.Open(t.Context(), store.Dir(dir), 2, 7)
	testenv.Check(t, err)
	outbox := store.Outbox{LastCounter: 2, Name: "match:1", Posts: []store.Post{{Target: "lobby"}, {Target: "lobby"}}}
	for i := range outbox.Posts {
		outbox.Posts[i].Number = wire.PostNumber{Epoch: 7, Counter: uint64(i + 1)}
	}
	testenv.Check(t, writer.Commit(t.Context(), store.State{Name: "match:1", Kind: "match", Content: []byte("new"), Outbox: outbox}))
	expectMatch(t, runStore(t, exitOK, dir, "list"), `KIND .* UNSENT POSTS .*\n1 +Plain room +- +saved +\d+ +- +0 +0 +3 +old\n2 +match:1 +match +saved +7 +- +2 +0 +3 +new\n`)
	expectMatch(t, runStore(t, exitOK, dir, "show", "match:1"), `(?s)\nkind +match\n.*\nunsent posts +2\n`)
	expectMatch(t, runStore(t, exitOK, dir, "show", "match:1", "--json"), `(?s)"kind": "match",.*"unsentPosts": 2,`)
}
