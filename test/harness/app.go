package harness

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// App holds the name and credentials of a test app.
type App struct{ Name, Secret, ID string }

// NewApp returns an app with a random secret. The secret matches testenv.SecretPattern, so that tests detect leaks into
// logs.
func NewApp(name string) App {
	secret := "canary-secret-" + rand.Text()
	return App{name, secret, wire.AppIDOf(secret).String()}
}

// DevApp is the app that the examples use by default.
var DevApp = App{"dev", "dev-secret", wire.AppIDOf("dev-secret").String()}

// Guests lists the guest logins, as every backend of the harness does.
var Guests = &sdk.Login{Anonymous: &sdk.AnonymousLogin{Separator: "-"}, Nickname: &sdk.NicknameLogin{}}

// CreateWithGuests creates the app and allows guests, for a test whose backend is an agent or lists no login.
func (a App) CreateWithGuests(t *testing.T, n *Node) {
	t.Helper()
	login, err := json.Marshal(Guests)
	Check(t, err)
	_, err = n.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret, Settings: admin.Settings{PinnedLogin: login}})
	Check(t, err)
}

// IssueToken issues a token for a user through the admin API.
func (a App) IssueToken(t *testing.T, n *Node, user string) string {
	t.Helper()
	token, err := n.AdminAPI().MintToken(t.Context(), a.ID, admin.TokenRequest{User: user})
	Check(t, err)
	return token.Token
}

// Login logs a user in through the public API, anonymously if nickname is empty. It waits for the node to learn of the backend
// that lists the method.
func (a App) Login(t *testing.T, n *Node, nickname string) (token, user string) {
	t.Helper()
	provider := "nickname"
	if nickname == "" {
		provider = "anonymous"
	}
	var err error
	Poll(Timeout, func() bool {
		token, err = n.API(a).Login(t.Context(), provider, sdk.Credentials{Nickname: nickname})
		rejection, isRejected := errors.AsType[*sdk.APIError](err)
		return !isRejected || rejection.Code != "login_disabled" && rejection.Code != "no_backend"
	})
	Check(t, err)
	return token, UserIDFromToken(t, token)
}

// CreateRoom creates a room and returns its ID.
func (a App) CreateRoom(t *testing.T, n *Node, token string, data []byte) string {
	t.Helper()
	room, err := n.API(a).Create(t.Context(), token, data)
	Check(t, err)
	return room
}

// Registration returns the JSON registration that @hathora/server-sdk 0.5.1 would send for the named backend.
func (a App) Registration(backend string) []byte {
	return fmt.Appendf(nil, `{"appSecret":%q,"storeId":%q,"authInfo":{"anonymous":{"separator":"-"},"nickname":{}}}`, a.Secret, backend)
}

// UserIDFromToken returns the user ID in token without verifying the signature.
func UserIDFromToken(t *testing.T, token string) string {
	t.Helper()
	var claims struct{ ID string }
	if parts := strings.Split(token, "."); len(parts) == 3 {
		payload, err := base64.RawURLEncoding.DecodeString(parts[1])
		Check(t, errors.Join(err, json.Unmarshal(payload, &claims)))
	}
	if claims.ID == "" {
		t.Fatal("token has no user ID")
	}
	return claims.ID
}
