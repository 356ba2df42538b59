package server

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/edge/apps"
	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/wire"
)

// withApp returns an endpoint that parses the {app} path parameter and passes the app ID to the given function. The endpoint
// fails until the node has joined.
func (n *node) withApp(endpoint func(*http.Request, wire.AppID) (any, error)) admin.Endpoint {
	return n.requireJoined(func(r *http.Request) (any, error) {
		id, err := parseHexID("app ID", r.PathValue("app"))
		if err != nil {
			return nil, err
		}
		return endpoint(r, id)
	})
}

// parseHexID parses an app ID or a secret's fingerprint. The error does not quote the input, in case the operator passed a
// secret by mistake.
func parseHexID(kind, text string) (wire.AppID, error) {
	id, err := wire.ParseAppID(usertext.Trim(text))
	if err != nil {
		return id, admin.BadRequest.Errorf("invalid %s: must be 64 hex digits", kind)
	}
	return id, nil
}

func (n *node) listApps(*http.Request) (any, error) {
	list := []admin.App{}
	for _, a := range n.cluster.Table().Apps() {
		list = append(list, describeApp(a))
	}
	return admin.AppList{Apps: list}, nil
}

func (n *node) getApp(_ *http.Request, id wire.AppID) (any, error) {
	a, ok := n.cluster.Table().App(id)
	if !ok {
		return nil, apiError(placement.ErrNoApp)
	}
	return describeApp(a), nil
}

func describeApp(a placement.App) admin.App {
	out := admin.App{ID: a.ID.String(), Listed: a.Listed, Secrets: []string{}, Settings: apiSettings(a.Settings)}
	for _, s := range a.Secrets {
		out.Secrets = append(out.Secrets, hex.EncodeToString(s.Hash[:]))
	}
	return out
}

func apiSettings(s placement.AppSettings) admin.Settings {
	out := admin.Settings{
		Name: s.Name, MaxRooms: int(s.MaxRooms), MaxMessage: int(s.MaxMessage), Greeting: s.Greeting, PinnedLogin: s.PinnedLogin,
		FollowPlayers: s.FollowPlayers, RoomsEndWithBackend: s.RoomsEndWithBackend,
	}
	if s.ServeWithoutQuorum {
		out.WithoutQuorum = admin.WithoutQuorumServe
	}
	return out
}

func tableSettings(s admin.Settings) placement.AppSettings {
	if string(s.PinnedLogin) == "null" {
		s.PinnedLogin = nil
	}
	return placement.AppSettings{
		Name: s.Name, MaxRooms: uint64(s.MaxRooms), MaxMessage: uint32(s.MaxMessage), Greeting: s.Greeting, PinnedLogin: s.PinnedLogin,
		FollowPlayers: s.FollowPlayers, RoomsEndWithBackend: s.RoomsEndWithBackend, ServeWithoutQuorum: s.WithoutQuorum == admin.WithoutQuorumServe,
	}
}

func (n *node) checkSettings(id wire.AppID, s admin.Settings) error {
	if s.FollowPlayers && n.cluster.Table().Level() < placement.FollowLevel {
		return fmt.Errorf("--follow-players needs feature level %d; upgrade all nodes, and see 'trunkline status'", placement.FollowLevel)
	}
	if s.RoomsEndWithBackend && n.cluster.Table().Level() < placement.OptionsLevel {
		return fmt.Errorf("--rooms-end-with-backend needs feature level %d; upgrade all nodes, and see 'trunkline status'", placement.OptionsLevel)
	}
	switch s.WithoutQuorum {
	case "", admin.WithoutQuorumPause:
	case admin.WithoutQuorumServe:
		if n.cluster.Table().Level() < placement.OptionsLevel {
			return fmt.Errorf("--without-quorum serve needs feature level %d; upgrade all nodes, and see 'trunkline status'", placement.OptionsLevel)
		}
	default:
		return fmt.Errorf("invalid withoutQuorum %.64q: must be %q or %q", s.WithoutQuorum, admin.WithoutQuorumPause, admin.WithoutQuorumServe)
	}
	return cmp.Or(apps.CheckLimits(s.MaxRooms, s.MaxMessage), n.apps.CheckName(id, s.Name), apps.CheckLogin(tableSettings(s).PinnedLogin))
}

// secretOrGenerated returns given, or a new secret if given is empty. generated is set only for a new secret, so that
// responses never echo the operator's input.
func secretOrGenerated(given string) (secret, generated string) {
	if given == "" {
		generated = string(wire.NewSecret())
	}
	return cmp.Or(given, generated), generated
}

// appChangeError converts an error from committing an app change to an admin API error. The request has already been
// validated, so an unrecognized error is an internal failure. Such errors are returned unchanged and result in status 500.
func appChangeError(err error) error {
	converted := apiError(err)
	if f, ok := errors.AsType[*admin.Failure](converted); ok && f.Code == admin.Refused.Name && !errors.Is(err, placement.ErrFull) {
		return err
	}
	return converted
}

func (n *node) createApp(r *http.Request) (any, error) {
	var req admin.CreateAppRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	text, generated := secretOrGenerated(req.Secret)
	id, err := parseHexID("app ID", cmp.Or(req.AppID, wire.AppIDOf(text).String()))
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(n.apps.CheckSecret(id, wire.Secret(text), req.AllowWeakSecret), n.checkSettings(id, req.Settings)); err != nil {
		return nil, apiError(err)
	}
	secret, settings := placement.SecretOf(text), tableSettings(req.Settings)
	// The ID may belong to an app that a backend created implicitly in open mode. To protect that app's backends, require
	// the secret from which the ID is derived.
	if _, ok := n.cluster.Table().App(id); ok && id != secret.Hash {
		return nil, apiError(placement.ErrAppExists)
	}
	if err := n.deleteUnusedWebhooks(r.Context()); err != nil {
		return nil, appChangeError(err)
	}
	err = n.cluster.PutApp(r.Context(), id, secret, settings)
	app := describeApp(placement.App{ID: id, Listed: true, Secrets: []placement.Secret{secret}, Settings: settings})
	return admin.Created{Result: admin.CreatedApp{App: app, Secret: generated}}, appChangeError(err)
}

func (n *node) setApp(r *http.Request, id wire.AppID) (any, error) {
	var change admin.SettingsChange
	if err := admin.Decode(r, &change); err != nil {
		return nil, err
	}
	if err := n.checkSettings(id, change.Apply(admin.Settings{})); err != nil {
		return nil, apiError(err)
	}
	err := n.cluster.SetApp(r.Context(), id, func(s *placement.AppSettings) { *s = tableSettings(change.Apply(apiSettings(*s))) })
	if err != nil {
		return nil, appChangeError(err)
	}
	return n.getApp(r, id)
}

func (n *node) deleteApp(r *http.Request, id wire.AppID) (any, error) {
	if _, err := n.unshareApp(r, id); err != nil { // a later app with the same ID must not inherit the links
		return nil, err
	}
	if err := n.cluster.DeleteApp(r.Context(), id); err != nil {
		return nil, appChangeError(err)
	}
	return nil, cmp.Or(n.deleteUsageOfApp(id), appChangeError(n.deleteUnusedWebhooks(r.Context())))
}

func (n *node) addSecret(r *http.Request, id wire.AppID) (any, error) {
	var req admin.AddSecretRequest
	if err := admin.Decode(r, &req); err != nil {
		return nil, err
	}
	text, generated := secretOrGenerated(req.Secret)
	if err := n.apps.CheckSecret(id, wire.Secret(text), req.AllowWeakSecret); err != nil {
		return nil, apiError(err)
	}
	err := n.cluster.AddSecret(r.Context(), id, placement.SecretOf(text))
	added := admin.AppSecret{AppID: id.String(), Secret: generated, Fingerprint: wire.AppIDOf(text).String()}
	return admin.Created{Result: added}, appChangeError(err)
}

func (n *node) removeSecret(r *http.Request, id wire.AppID) (any, error) {
	fingerprint, err := parseHexID("fingerprint", r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	switch a, ok := n.cluster.Table().App(id); {
	case !ok:
		return nil, apiError(placement.ErrNoApp)
	case !a.HasSecret(fingerprint):
		return nil, admin.NotFound.Errorf("secret %s not found; see 'trunkline apps list --json'", fingerprint)
	case len(a.Secrets) == 1:
		return nil, admin.Refused.Errorf("cannot remove the app's last secret; add another one first, or delete the app")
	}
	return nil, appChangeError(n.cluster.RemoveSecret(r.Context(), id, fingerprint))
}

func (n *node) mintToken(r *http.Request, app wire.AppID) (any, error) {
	var req admin.TokenRequest
	err := admin.Decode(r, &req)
	if err != nil {
		return nil, err
	}
	if !n.apps.Allowed(app) {
		return nil, admin.NotFound.Errorf("app %s not found; create it with 'trunkline apps create'", app)
	}
	id := auth.Identity{Type: auth.TypeNickname, ID: req.User, Name: cmp.Or(req.Name, req.User)}
	if req.User == "" {
		if id, err = n.providers.Login(r.Context(), auth.LoginRequest{Method: auth.TypeAnonymous}); err != nil {
			return nil, err
		}
	}
	var token string
	if n.dev != nil && app == wire.AppIDOf(DevSecret) {
		// Sign the token with the app's key, so that the token stays valid after a restart. An in-memory node loses its
		// signing keys when it stops.
		token, err = sdk.IssueToken(DevSecret, sdk.UserToken{User: id.ID, Name: id.Name, Lifetime: n.cfg.TokenTTL.Duration()})
	} else {
		token, err = n.tokens.Mint(app.String(), id)
	}
	if err != nil {
		return nil, apiError(err)
	}
	claims, err := n.tokens.Verify([]byte(token))
	if err != nil {
		return nil, fmt.Errorf("verify new token: %w", err)
	}
	return admin.Created{Result: admin.Token{Token: token, AppID: app.String(), User: id.ID, Expires: claims.Expires}}, nil
}
