package server

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/trunkline-edge/trunkline/auth"
	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/edge/api"
	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// initTokens sets up tokens and login providers. It generates a new signing key on each start, and keeps the private key
// only in memory.
func (n *node) initTokens(p *dataPlane) error {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("generate signing key: %w", err)
	}
	mac := n.cluster.MACKey()
	p.publicKey, p.keyID = public, auth.KeyID(n.cfg.NodeID, uint64(n.cluster.Lease().Boot))
	// Derive the issuer name from a cluster secret, so that the name is stable across restarts and unique to the cluster.
	issuer := sha256.Sum256(append([]byte("trunkline issuer "), mac[:]...))
	p.tokens, err = auth.NewTokens(auth.Config{
		Issuer: "trunkline-" + hex.EncodeToString(issuer[:8]), KeyID: p.keyID, Private: private,
		TTL: n.cfg.TokenTTL.Duration(), Clock: time.Now, AppKeys: p.apps.TokenKeys,
		Public: n.tokenKeys().find, Renewing: n.tokenKeys().findRenewing,
	})
	if err != nil {
		return err
	}
	isListed := listedByHex(n.cluster.Table())
	p.providers, err = auth.NewProviders(auth.ProvidersConfig{
		MACKey: mac, AllowHosts: n.cfg.IssuerHosts, Clock: time.Now, Log: n.log, IsListed: isListed,
		OnRejected: func(app, method string, why *auth.Rejection) {
			kind := "ID token " + why.Claim
			if isListed(app) { // anyone can make up unlisted apps, so they share one limit
				kind += " " + app + " " + method
			}
			n.warnings.Log(slog.LevelWarn, kind, "rejected an ID token; see docs/build/logins.md", "app", app, "login", method, "claim", why.Claim, "reason", why.Reason)
		},
	})
	return err
}

// keyLifetime returns how long a key verifies tokens after its node's lease has ended. By then, all of them have expired.
func (s *Config) keyLifetime() time.Duration {
	return max(cluster.Default().KeyLifetime, s.TokenTTL.Duration()+time.Hour)
}

// tokenKeys selects the table's keys that verify tokens. The table keeps older ones too, which only renew guests' logins.
type tokenKeys struct {
	cluster  *cluster.Node
	lifetime time.Duration
}

func (t tokenKeys) verifies(k *placement.Key) bool {
	return k.Retired == 0 || time.Since(time.Unix(k.Retired, 0)) < t.lifetime
}

// find returns the key with the given ID, if it verifies tokens.
func (t tokenKeys) find(kid string) (ed25519.PublicKey, bool) {
	if k, ok := t.cluster.Table().Key(kid); ok {
		return k.Public[:], t.verifies(&k)
	}
	return t.cluster.Key(kid) // waits for the key of a node that has just started
}

// findRenewing returns the key with the given ID, however old it is, unless its node is revoked. Whoever has taken over a node
// can sign any user's token, and a renewal would turn that into a login without an end.
func (t tokenKeys) findRenewing(kid string) (ed25519.PublicKey, bool) {
	if info, _ := t.cluster.Table().NodeInfo(placement.NodeOfKey(kid)); info.Revoked {
		return nil, false
	}
	return t.cluster.Key(kid)
}

// all returns the keys that verify tokens, indexed by key ID. The JWKS endpoint publishes them.
func (t tokenKeys) all() map[string]ed25519.PublicKey {
	out := make(map[string]ed25519.PublicKey)
	for _, k := range t.cluster.Keys() {
		if t.verifies(&k) {
			out[k.ID] = k.Public[:]
		}
	}
	return out
}

func (n *node) tokenKeys() tokenKeys { return tokenKeys{n.cluster, n.cfg.keyLifetime()} }

// tokenVerifier adapts [auth.Tokens] for use as the Auth field of [client.Deps].
type tokenVerifier struct {
	tokens            api.Tokens
	checkClusterReady func() error
}

func (v tokenVerifier) Verify(token []byte) (entrance.Claims, error) {
	got, err := v.tokens.Verify(token)
	if errors.Is(err, auth.RefusedKey) && v.checkClusterReady() != nil {
		return entrance.Claims{}, entrance.ErrKeysOutdated
	}
	if err != nil {
		return entrance.Claims{}, explainRejectedToken(err)
	}
	app, err := wire.ParseAppID(got.App)
	if err != nil {
		return entrance.Claims{}, fmt.Errorf("parse token audience: %w", err)
	}
	return entrance.Claims{App: app, User: got.ID, Name: got.Name, Room: got.Room, Data: got.Data, Expires: got.Expires, Server: got.Server}, nil
}

// explainRejectedToken adds the next step to an error of [auth.Tokens.Verify]. An unknown key and a wrong signature share
// one text, so that the text does not reveal which apps exist.
func explainRejectedToken(err error) error {
	switch {
	case errors.Is(err, auth.RefusedTime):
		return entrance.TokenError("The token has expired, is not valid yet or lasts too long; get a new token, and check the issuer's clock")
	case errors.Is(err, auth.RefusedKey), errors.Is(err, auth.RefusedSignature):
		return entrance.TokenError("The token is signed with an unknown key; log in again, or issue the token with this app's secret")
	case errors.Is(err, auth.RefusedClaims):
		return entrance.TokenError("A claim of the token is missing or too long; check aud, exp, sub (255 bytes), name (256), room (64) and data (1024)")
	}
	return err
}
