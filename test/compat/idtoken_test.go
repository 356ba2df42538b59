//go:build e2e

package compat

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// The issuer's tokens have the audiences of Unity Authentication.
func TestDevNamesTheFailedClaimOfAnIDToken(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(nil)
	harness.Check(t, err)
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	}))
	defer issuer.Close()
	n, a := harness.NewDev(t, "--issuer-hosts", issuer.Listener.Addr().String()).Start(), newApp()
	config := fmt.Appendf(nil, `{"oidc":{"unity":{"issuer":%q,"jwks":%[1]q,"audience":"upid:mine"}}}`, issuer.URL)
	_, err = n.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: a.Secret, Settings: admin.Settings{PinnedLogin: config}})
	harness.Check(t, err)

	var token string
	for _, project := range []string{"mine", "theirs", "theirs"} {
		token, err = jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss": issuer.URL, "sub": "ann", "aud": []string{"envName:production", "upid:" + project}, "exp": time.Now().Add(time.Hour).Unix(),
		}).SignedString(private)
		harness.Check(t, err)
		status, body := n.Do("POST", "http://"+n.Client+"/"+a.ID+"/login/unity", nil, `{"idToken":"`+token+`"}`)
		if want := map[string]int{"mine": 200, "theirs": 401}[project]; status != want {
			t.Errorf("project %s: status %d, want %d: %s", project, status, want, body)
		}
	}
	n.Stop()
	if log := n.Log(); strings.Count(log, "claim=aud") != 1 || !strings.Contains(log, "upid:theirs") || strings.Contains(log, token) {
		t.Errorf("want one line about aud, without the token:\n%s", log)
	}
}
