package wire

import (
	"os"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestCodesAreWellFormed(t *testing.T) {
	var last Code
	names := map[string]bool{}
	for _, i := range Codes() {
		if i.Code <= last {
			t.Errorf("%d comes after %d", i.Code, last)
		}
		last = i.Code
		if i.Reason == "" || len(i.Reason) > MaxReason || !utf8.ValidString(i.Reason) {
			t.Errorf("%d has the reason %q", i.Code, i.Reason)
		}
		if i.Name == "" || names[i.Name] || strings.Trim(i.Name, "abcdefghijklmnopqrstuvwxyz_") != "" {
			t.Errorf("%d has the name %q", i.Code, i.Name)
		}
		names[i.Name] = true
		if i.Code.Reason() != i.Reason || i.Code.String() != i.Name || i.Code.Reconnect() != i.Reconnect || !i.Code.Sendable() || !i.Code.Known() {
			t.Errorf("%d does not match its table entry", i.Code)
		}
		if i.Code >= 4500 && i.Reconnect != ReconnectNever {
			t.Errorf("%d is permanent, but its policy is to reconnect", i.Code)
		}
	}
}

func TestUnknownCodes(t *testing.T) {
	const never, later, elsewhere = ReconnectNever, ReconnectLater, ReconnectElsewhere
	for code, want := range map[Code]struct {
		reconnect Reconnect
		sendable  bool
	}{
		0: {never, false}, 999: {never, false}, 1004: {never, false}, 1005: {elsewhere, false}, 1006: {elsewhere, false},
		1014: {never, true}, 1015: {never, false}, 2999: {never, false},
		3000: {later, true}, 3499: {later, true}, 3500: {never, true}, 3999: {never, true},
		4100: {later, true}, 4499: {later, true}, 4900: {never, true}, 5000: {never, false}, 65535: {never, false},
	} {
		if code.Reconnect() != want.reconnect || code.Sendable() != want.sendable {
			t.Errorf("%d: reconnect %v, sendable %v", code, code.Reconnect(), code.Sendable())
		}
		if code.Reason() == "" || !strings.HasPrefix(code.String(), "code_") || code.Known() {
			t.Errorf("%d is called %q, %q", code, code, code.Reason())
		}
	}
}

// Clients in other languages are tested with testdata/codes.json. Each "reconnect" entry gives the policy for a range of
// codes, which ends before the next entry.
func TestGoldenCodesForOtherLanguages(t *testing.T) {
	all := struct {
		Reconnect map[Code]Reconnect `json:"reconnect"`
		NewToken  []Code             `json:"newToken"`
		Statuses  map[int]Code       `json:"statuses"`
	}{Reconnect: map[Code]Reconnect{}, Statuses: map[int]Code{}}
	var last Reconnect
	for c := range 1 << 16 {
		code := Code(c)
		if r := code.Reconnect(); r != last {
			all.Reconnect[code], last = r, r
		}
		if code.NewToken() {
			all.NewToken = append(all.NewToken, code)
		}
	}
	for status := 300; status < 600; status++ {
		if code := CodeOfStatus(status); code != CodeAbnormal {
			all.Statuses[status] = code
		}
	}
	checkGolden(t, "testdata/codes.json", all)
}

func TestDocListsEveryCode(t *testing.T) {
	const page = "../docs/reference/close-codes.md"
	doc, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "<!-- codes -->\n", "\n<!-- end of codes -->"
	before, rest, _ := strings.Cut(string(doc), begin)
	got, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no section for the codes", page)
	}
	want := "\n| Code | Name | Default reason | Reconnect | Cause or remedy |\n|---|---|---|---|---|\n"
	for _, i := range Codes() {
		want += i.row() + "\n"
	}
	if *update {
		if err := os.WriteFile(page, []byte(before+begin+want+end+after), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s is not up to date: run go test ./wire -update", page)
	}
}

func (i CodeInfo) row() string {
	return "| " + strings.Join([]string{codeText(i.Code), "`" + i.Name + "`", i.Reason, string(i.Reconnect), i.Advice}, " | ") + " |"
}

func codeText(c Code) string {
	return string([]byte{'0' + byte(c/1000), '0' + byte(c/100%10), '0' + byte(c/10%10), '0' + byte(c%10)})
}
