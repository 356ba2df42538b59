package auth

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/time/rate"
)

const (
	keyRefreshAge    = time.Hour      // a key set is refetched after this time
	maxKeyAge        = 24 * time.Hour // how long a key set stays in use while refreshes fail
	minFetchInterval = time.Minute    // minimum interval between fetches from one issuer
	maxCachedIssuers = 1024           // at 64 KiB per key set, the cache holds about 64 MiB
	maxFetchRate     = 10             // maximum number of key fetches per second, across all issuers
	appBurst         = 2 * maxIssuers // burst size of the per-app rate limit in allowApp
	maxIDTokenTTL    = 24 * time.Hour // maximum remaining lifetime of an ID token
)

// issuerConfig describes the issuer of a login method: the accepted iss and aud claims, and the URL of the key set. If
// keysURL is empty, the URL comes from OIDC discovery.
type issuerConfig struct {
	app      string
	names    []string
	audience []string
	keysURL  string
	pinned   bool // the key set is never evicted from the cache
}

// issuer holds the cached public keys of one identity provider.
type issuer struct {
	mu          sync.Mutex
	keys        map[string]issuerKey
	fetchedAt   time.Time     // time of the last successful fetch
	attemptedAt time.Time     // start of the last fetch
	fetchDone   chan struct{} // closed when the current fetch ends; nil when idle
}

// issuerCache holds the key sets of up to maxCachedIssuers issuers, and verifies ID tokens with those keys.
type issuerCache struct {
	clock         func() time.Time
	log           *slog.Logger
	fetcher       *fetcher
	limit         *rate.Limiter
	parser        *jwt.Parser
	fetches       atomic.Uint64
	fetchFailures atomic.Uint64

	mu        sync.Mutex
	entries   map[string]*issuer
	lru       []string // least recently used first
	appLimits map[string]*rate.Limiter
}

func newIssuerCache(cfg ProvidersConfig) *issuerCache {
	return &issuerCache{
		clock:     cfg.Clock,
		log:       cfg.Log,
		fetcher:   newFetcher(cfg.AllowHosts),
		limit:     rate.NewLimiter(maxFetchRate, 2*maxFetchRate),
		entries:   make(map[string]*issuer),
		appLimits: make(map[string]*rate.Limiter),
		parser: jwt.NewParser(
			jwt.WithValidMethods([]string{"RS256", "RS384", "RS512", "PS256", "ES256", "ES384", "EdDSA"}),
			jwt.WithExpirationRequired(),
			jwt.WithIssuedAt(),
			jwt.WithLeeway(Leeway),
			jwt.WithTimeFunc(cfg.Clock),
		),
	}
}

type idClaims struct {
	jwt.RegisteredClaims
	Party         string `json:"azp"`
	Name          string `json:"name"`
	Email         string `json:"email"`
	EmailVerified any    `json:"email_verified"` // some issuers send a string
	Nonce         string `json:"nonce"`
	Locale        string `json:"locale"`
	Picture       string `json:"picture"`
}

// identity returns the user that the token describes, with prefix prepended to the user ID. It omits an unverified email
// address, because some issuers let users enter any address.
func (c *idClaims) identity(kind, prefix string) Identity {
	id := Identity{Type: kind, ID: prefix + c.Subject, Name: c.Name, Email: c.Email, Locale: c.Locale, Picture: c.Picture}
	if c.EmailVerified != true && c.EmailVerified != "true" {
		id.Email = ""
	}
	if len(id.Name) > maxName {
		id.Name = ""
	}
	return id
}

// matchesNonce reports whether the client's nonce matches the token's nonce claim. A claim of 64 hex digits is compared with
// the SHA-256 of the nonce. Such a token does not reveal its nonce, so stealing the token is not enough to log in.
func (c *idClaims) matchesNonce(nonce string) bool {
	if hash, err := hex.DecodeString(c.Nonce); err == nil && len(hash) == sha256.Size {
		sum := sha256.Sum256([]byte(nonce))
		return subtle.ConstantTimeCompare(sum[:], hash) == 1
	}
	return subtle.ConstantTimeCompare([]byte(nonce), []byte(c.Nonce)) == 1
}

// verify checks an ID token and its nonce. On failure it returns ErrCredential or ErrUnavailable.
func (s *issuerCache) verify(ctx context.Context, src issuerConfig, token, nonce string) (*idClaims, error) {
	if token == "" || len(token) > MaxToken {
		return nil, ErrCredential
	}
	var keysErr error
	var c idClaims
	_, err := s.parser.ParseWithClaims(token, &c, func(t *jwt.Token) (any, error) {
		kid, _ := t.Header["kid"].(string)
		// Check the claims first, so that a token with invalid claims cannot trigger a key fetch.
		if _, critical := t.Header["crit"]; critical || !s.validClaims(&c, src) {
			return nil, ErrCredential
		}
		key, err := s.publicKey(ctx, src, kid)
		if err != nil {
			keysErr = err
			return nil, err
		}
		if t.Method.Alg() != key.alg {
			return nil, ErrCredential
		}
		return key.public, nil
	})
	if keysErr != nil {
		return nil, keysErr
	}
	if err != nil || !c.matchesNonce(nonce) {
		return nil, ErrCredential
	}
	return &c, nil
}

// validClaims reports whether the token's issuer and audience match src, and its subject and lifetime are within the limits.
func (s *issuerCache) validClaims(c *idClaims, src issuerConfig) bool {
	if !slices.Contains(src.names, c.Issuer) || c.Subject == "" || len(c.Subject) > maxID-33 {
		return false
	}
	if c.ExpiresAt == nil || c.ExpiresAt.Sub(s.clock()) > maxIDTokenTTL+Leeway {
		return false
	}
	accepted := func(client string) bool { return slices.Contains(src.audience, client) }
	if !slices.ContainsFunc(c.Audience, accepted) {
		return false
	}
	// If a token has several audiences, its azp (authorized party) claim must be an accepted client ID.
	return len(c.Audience) == 1 || accepted(c.Party)
}

// publicKey returns the issuer's public key with the given kid. If the cached key set is stale or lacks kid, publicKey
// fetches the set again. Each issuer's set is fetched at most once a minute.
func (s *issuerCache) publicKey(ctx context.Context, src issuerConfig, kid string) (issuerKey, error) {
	if !s.contains(src) && !s.allowApp(src.app) {
		return issuerKey{}, ErrUnavailable
	}
	is := s.getOrAdd(src)
	for {
		is.mu.Lock()
		now := s.clock()
		key, found := is.findKey(kid)
		found = found && now.Sub(is.fetchedAt) < maxKeyAge
		if found && (now.Sub(is.fetchedAt) < keyRefreshAge || is.fetchDone != nil) {
			is.mu.Unlock()
			return key, nil
		}
		if wait := is.fetchDone; wait != nil {
			is.mu.Unlock()
			select {
			case <-wait:
				continue
			case <-ctx.Done():
				return issuerKey{}, ErrUnavailable
			}
		}
		if !is.attemptedAt.IsZero() && now.Sub(is.attemptedAt) < minFetchInterval || !s.allowApp(src.app) || !s.limit.AllowN(now, 1) {
			usable := !is.fetchedAt.IsZero() && now.Sub(is.fetchedAt) < maxKeyAge
			is.mu.Unlock()
			switch {
			case found:
				return key, nil
			case usable:
				return issuerKey{}, ErrCredential
			}
			return issuerKey{}, ErrUnavailable
		}
		is.attemptedAt, is.fetchDone = now, make(chan struct{})
		is.mu.Unlock()
		s.refreshKeys(ctx, is, src)
	}
}

// findKey returns the key with the given kid. An empty kid matches if the set has only one key.
func (is *issuer) findKey(kid string) (issuerKey, bool) {
	if kid == "" && len(is.keys) == 1 {
		for _, key := range is.keys {
			return key, true
		}
	}
	key, ok := is.keys[kid]
	return key, ok
}

// refreshKeys fetches the key set and wakes the logins that are waiting for it. Those logins share the result, so the fetch
// continues even if ctx is canceled.
func (s *issuerCache) refreshKeys(ctx context.Context, is *issuer, src issuerConfig) {
	s.fetches.Add(1)
	keys, err := s.fetcher.fetchKeySet(context.WithoutCancel(ctx), src.names[0], src.keysURL)
	if err != nil {
		s.fetchFailures.Add(1)
		s.log.Warn("cannot fetch the keys of an issuer", "issuer", truncateForLog(src.names[0]), "err", truncateForLog(err.Error()))
	}
	is.mu.Lock()
	defer is.mu.Unlock()
	if err == nil {
		is.keys, is.fetchedAt = keys, s.clock()
	}
	close(is.fetchDone)
	is.fetchDone = nil
}

// allowApp reports whether app is within its rate limit for fetching keys and adding issuers. Without the limit, one app
// could evict the issuers of other apps and exhaust the shared fetch limit.
func (s *issuerCache) allowApp(app string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.appLimits[app]
	if limit == nil {
		if len(s.appLimits) >= maxCachedIssuers {
			clear(s.appLimits)
		}
		limit = rate.NewLimiter(1, appBurst)
		s.appLimits[app] = limit
	}
	return limit.AllowN(s.clock(), 1)
}

func (src *issuerConfig) cacheKey() string { return src.names[0] + " " + src.keysURL }

func (s *issuerCache) contains(src issuerConfig) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[src.cacheKey()] != nil
}

// getOrAdd returns the cache entry for src. Adding an entry to a full cache evicts the least recently used entry.
func (s *issuerCache) getOrAdd(src issuerConfig) *issuer {
	name := src.cacheKey()
	s.mu.Lock()
	defer s.mu.Unlock()
	if is, ok := s.entries[name]; ok {
		if i := slices.Index(s.lru, name); i >= 0 {
			s.lru = append(slices.Delete(s.lru, i, i+1), name)
		}
		return is
	}
	if len(s.lru) >= maxCachedIssuers {
		delete(s.entries, s.lru[0])
		s.lru = slices.Delete(s.lru, 0, 1)
	}
	is := &issuer{}
	s.entries[name] = is
	if !src.pinned {
		s.lru = append(s.lru, name)
	}
	return is
}

func (s *issuerCache) collect(emit func(name string, value float64, labels ...string)) {
	s.mu.Lock()
	known := len(s.entries)
	s.mu.Unlock()
	emit("login_issuers", float64(known))
	emit("login_key_fetches_total", float64(s.fetches.Load()))
	emit("login_key_fetches_failed_total", float64(s.fetchFailures.Load()))
}
