package apps

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/auth"
)

func TestInvalidLoginConfigDisablesLogins(t *testing.T) {
	for name, raw := range map[string]string{
		"no object": `["anonymous"]`,
		"no JSON":   `{"anonymous"`,
		"too large": `{"google":{"clientId":"` + strings.Repeat("x", 1<<20) + `"}}`,
	} {
		cfg := parseLogin(json.RawMessage(raw))
		for _, method := range []string{auth.TypeAnonymous, auth.TypeNickname, auth.TypeGoogle} {
			if cfg.Enabled(method) {
				t.Errorf("%s: %s is open", name, method)
			}
		}
	}
	none := parseLogin(nil)
	if !none.Enabled(auth.TypeAnonymous) || !none.Enabled(auth.TypeNickname) {
		t.Error("an empty configuration disabled logins")
	}
}
