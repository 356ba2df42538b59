package sdk

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// tokenKeeper supplies a client's tokens, from TokenSource or else from ClientConfig.Token, and remembers the last one.
type tokenKeeper struct {
	// These fields are the two possible sources of a token, and the logger. They never change.
	fixed  string                                                // ClientConfig.Token, as given
	source func(ctx context.Context, renew bool) (string, error) // nil if the client has only the fixed token
	log    *slog.Logger

	// rejected is true from a node's rejection of a token from source until the next connection is served. It belongs to the
	// goroutine that uses the joiner.
	rejected bool

	mu   sync.Mutex // serializes the calls of source, and guards the fields below
	last string     // the last token from source; "" before the first
	user string     // the user ID in last; "" if it has none
}

// fetch returns the token for a connection or a renewal. Without TokenSource, that is the fixed token. Otherwise fetch calls TokenSource,
// remembers the result, and logs a warning if it belongs to another user than the previous token.
func (k *tokenKeeper) fetch(ctx context.Context, renew bool) (string, error) {
	if k.source == nil {
		return cleanText(k.fixed), nil
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	token, err := k.source(ctx, renew)
	if err != nil {
		return "", err
	}

	token = cleanText(token)
	user := tokenUserID(token)
	if user != "" && k.user != "" && user != k.user {
		k.log.Warn("TokenSource returned a token for another user, so unacknowledged messages are discarded")
	}
	k.user = user
	k.last = token
	return token, nil
}

// current returns the last token from source, or else the fixed token. It does not call source.
func (k *tokenKeeper) current() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.last, cleanText(k.fixed))
}

// mayReplace reports whether the client may retry with a new token after a rejection. It may if it has a TokenSource, and no earlier token
// was rejected since the last served connection.
func (k *tokenKeeper) mayReplace() bool { return k.source != nil && !k.rejected }

// UserOf returns the user ID in a token from [API.Login] or [IssueToken], or "" if the token is malformed. A backend sees the same ID
// in [Session.User]. UserOf needs no connection and does not verify the token, so a server must not trust the result.
func UserOf(token string) string { return tokenUserID(cleanText(token)) }

// tokenUserID returns the user ID in a JWT, which is its "sub" claim or else its "id" claim, or "". It does not verify the token.
func tokenUserID(token string) string {
	claims := claimsOf(token)
	return cmp.Or(claims.Subject, claims.User)
}

// isTokenExpired reports whether a JWT has an expiry that has passed by this machine's clock.
func isTokenExpired(token string) bool {
	expires := claimsOf(token).Expires
	return expires != 0 && expires < float64(time.Now().Unix())
}

type tokenClaims struct {
	User    string  `json:"id"`
	Subject string  `json:"sub"` // set in tokens from IssueToken
	Expires float64 `json:"exp"`
}

// claimsOf returns the unverified claims of a JWT, or none if it is malformed.
func claimsOf(token string) (claims tokenClaims) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return claims
	}

	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return claims
	}
	_ = json.Unmarshal(payload, &claims)
	return claims
}
