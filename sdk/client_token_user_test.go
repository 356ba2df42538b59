package sdk

import (
	"encoding/base64"
	"testing"
)

func TestUserOfReadsTheTokensOfNodesAndServers(t *testing.T) {
	issued, err := IssueToken("secret", UserToken{User: "Änn ?>", Data: map[string]string{"id": "other"}})
	if err != nil {
		t.Fatal(err)
	}
	ofGuest := "head." + base64.RawURLEncoding.EncodeToString([]byte(`{"type":"anonymous","id":"guest1"}`)) + ".signature"

	for token, want := range map[string]string{issued: "Änn ?>", ofGuest: "guest1", ofGuest + "\n": "guest1", "": "", "a.b.c": ""} {
		if got := UserOf(token); got != want {
			t.Errorf("got the user %q, want %q", got, want)
		}
	}
}
