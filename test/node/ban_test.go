//go:build e2e

package node

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func TestBanSurvivesARestartUntilLifted(t *testing.T) {
	t.Parallel()
	const user = "github:eve/1 &ü"
	c, a := harness.NewServe(t).Start(), harness.NewApp("bans")
	_, err := c.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret})
	harness.Check(t, err)
	runUsers := func(args ...string) ([]byte, error) {
		return c.CLI(append(append([]string{"users"}, args...), "--app", a.ID, "--admin", c.Admin)...)
	}
	_, err = runUsers("ban", user, "--for", "7d", "--reason", "spam")
	harness.Check(t, err)
	c.Kill()
	c.Start()

	var list admin.BanList
	out, err := runUsers("bans", "--json")
	harness.Check(t, errors.Join(err, json.Unmarshal(out, &list)))
	if len(list.Bans) != 1 || list.Bans[0].User != user {
		t.Errorf("got bans %s", out)
	}
	token := a.IssueToken(t, c, user)
	_, err = c.API(a).Create(t.Context(), token, nil)
	if e, ok := errors.AsType[*sdk.APIError](err); !ok || e.Status != http.StatusForbidden || e.Code != "banned" || !strings.Contains(e.Message, "spam") {
		t.Errorf("create returned %v, want the ban", err)
	}
	_, err = runUsers("unban", user)
	harness.Check(t, err)
	a.StartBackend(t, sdk.Handlers{Message: func(*sdk.Room, *sdk.Session, []byte) {}}, c.Tunnel)
	a.CreateRoom(t, c, token, nil)

	for want, args := range map[string][]string{
		"is not banned":      {"unban", user},
		"1 to 255 bytes":     {"ban", strings.Repeat("x", 256), "--for=1h"},
		"shorten the reason": {"ban", user, "--reason", strings.Repeat("x", 65), "--for=1h"},
		"control character":  {"ban", user, "--reason", "two\nlines", "--for=1h"},
		"invalid duration":   {"ban", user, "--for", "0s"},
	} {
		if _, err := runUsers(args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want an error with %q", args, err, want)
		}
	}
}
