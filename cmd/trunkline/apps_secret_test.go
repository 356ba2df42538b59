package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/system/usertext/texttest"
	"github.com/trunkline-edge/trunkline/wire"
)

// A table of format 1 lacks the public keys of its secrets, and gets one when that secret is added again.
func TestSecretAddRepeatsTheRawSecretThatTheAppHas(t *testing.T) {
	t.Parallel()
	const clean = "a-secret-that-is-long-enough"
	for _, form := range []string{"BOM", "UTF-16LE with BOM"} {
		data := texttest.Forms(clean + "\n")[form]
		raw := string([]rune(strings.TrimSpace(data))) // as JSON delivered it to the old node
		owner, other := wire.AppIDOf(raw).String(), wire.AppIDOf("other").String()
		for app, want := range map[string][]string{owner: {raw, clean}, other: {clean}} {
			var added []string
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var req admin.AddSecretRequest
				if json.NewDecoder(r.Body).Decode(&req) == nil {
					added = append(added, req.Secret)
				}
				_ = json.NewEncoder(w).Encode(admin.AppList{Apps: []admin.App{
					{ID: owner, Listed: true, Secrets: []string{owner}}, {ID: other, Listed: true, Secrets: []string{other}},
				}})
			}))
			code := runCLI(t, newTestCLI(""), "apps", "secret", "add", app, "--admin", node.URL, "--secret-file", writeFile(t, "secret", data, 0o600))
			node.Close()
			if code != 0 || !slices.Equal(added, want) {
				t.Errorf("%s: exit code %d, added %q, want %q", form, code, added, want)
			}
		}
	}
}
