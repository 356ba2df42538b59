package sdk

import (
	"strings"
	"testing"
)

func TestIssueTokenRejectsInvalidClaims(t *testing.T) {
	for name, c := range map[string]struct {
		secret Secret
		token  UserToken
		want   string
	}{
		"no secret":           {"", UserToken{User: "ann"}, "secret"},
		"no user":             {"s", UserToken{}, "user ID"},
		"a user in binary":    {"s", UserToken{User: "\x80"}, "UTF-8"},
		"invalid app ID":      {"s", UserToken{User: "ann", App: "game"}, "app ID"},
		"a room of 65 bytes":  {"s", UserToken{User: "ann", Room: strings.Repeat("r", 65)}, "room"},
		"1,025 bytes of data": {"s", UserToken{User: "ann", Data: strings.Repeat("x", 1023)}, "1025 bytes"},
		"unencodable data":    {"s", UserToken{User: "ann", Data: func() {}}, "data"},
	} {
		if _, err := IssueToken(c.secret, c.token); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := IssueToken("s", UserToken{User: "ann", Data: strings.Repeat("x", 1022)}); err != nil {
		t.Errorf("1,024 bytes of data: %v", err)
	}
}

func TestUserOfAToken(t *testing.T) {
	token, err := IssueToken("s", UserToken{User: "ann"})
	if err != nil || tokenUserID(token) != "ann" {
		t.Errorf("user %q, %v", tokenUserID(token), err)
	}
}
