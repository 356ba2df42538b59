package adminapi

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/wire"
)

// tokenHandler issues user tokens for tests and tools.
type tokenHandler struct {
	policy    apps.Policy
	providers *auth.Providers
	tokens    *auth.Tokens
	dev       *Dev
	devApp    wire.AppID
}

func (h *tokenHandler) mint(r *http.Request, app wire.AppID) (any, error) {
	var req admin.TokenRequest
	err := admin.Decode(r, &req)
	if err != nil {
		return nil, err
	}
	if !h.policy.Allowed(app) {
		return nil, admin.NotFound.Errorf("app %s not found; create it with 'trunkline apps create'", app)
	}
	id := auth.Identity{Type: auth.TypeNickname, ID: req.User, Name: cmp.Or(req.Name, req.User)}
	if req.User == "" {
		if id, err = h.providers.Login(r.Context(), auth.LoginRequest{Method: auth.TypeAnonymous}); err != nil {
			return nil, err
		}
	}
	var token string
	if h.dev != nil && app == h.devApp {
		token, err = h.dev.Mint(id)
	} else {
		token, err = h.tokens.Mint(app.String(), id)
	}
	if err != nil {
		return nil, apiError(err)
	}
	claims, err := h.tokens.Verify([]byte(token))
	if err != nil {
		return nil, fmt.Errorf("verify new token: %w", err)
	}
	return admin.Created{Result: admin.Token{Token: token, AppID: app.String(), User: id.ID, Expires: claims.Expires}}, nil
}
