package admin

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

const (
	cookieName     = "trunkline_console"
	cookieLifetime = 12 * time.Hour // how long a console login lasts
	codeLifetime   = time.Minute    // how long the link from `trunkline console` works
	maxCodesPerApp = 16             // operators count as one app
)

// loginCodes holds the unused one-time codes that this node has issued for logging a browser in to the console.
type loginCodes struct {
	mu     sync.Mutex
	byHash map[[sha256.Size]byte]pendingLogin
}

type pendingLogin struct {
	app     string
	cookie  string // signed in advance, so that revoking a credential also revokes its unused codes
	expires time.Time
}

func (c *loginCodes) issue(app, cookie string) (LoginCode, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	maps.DeleteFunc(c.byHash, func(_ [sha256.Size]byte, login pendingLogin) bool { return now.After(login.expires) })
	unused := 0
	for _, login := range c.byHash {
		if login.app == app {
			unused++
		}
	}
	if unused >= maxCodesPerApp {
		return LoginCode{}, TooMany.Errorf("create login code: %d earlier codes are unused; retry in a minute", unused)
	}

	if c.byHash == nil {
		c.byHash = make(map[[sha256.Size]byte]pendingLogin)
	}
	code := LoginCode{Code: rand.Text(), App: app, Expires: now.Add(codeLifetime)}
	c.byHash[sha256.Sum256([]byte(code.Code))] = pendingLogin{app, cookie, code.Expires}
	return code, nil
}

func (c *loginCodes) redeem(code string) (cookie string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	hash := sha256.Sum256([]byte(code))
	login, ok := c.byHash[hash]
	delete(c.byHash, hash)
	if !ok || time.Now().After(login.expires) {
		return "", unauthorized.Errorf("log in: the code has expired, was already used or is for another node; run 'trunkline console' again")
	}
	return login.cookie, nil
}

func (s *Server) createLoginCode(r *http.Request) (any, error) {
	caller := CallerOf(r)
	code, err := s.codes.issue(caller.App, s.newCookie(caller))
	return Created{code}, err
}

func (s *Server) serveLogin(w http.ResponseWriter, r *http.Request) {
	cookie, lifetime, err := s.logIn(r)
	if err != nil {
		s.writeError(w, r, err)
		return
	}
	writeCookie(w, r, cookie, int(math.Ceil(lifetime.Seconds())))
}

func serveLogout(w http.ResponseWriter, r *http.Request) { writeCookie(w, r, "", -1) }

func (s *Server) logIn(r *http.Request) (cookie string, lifetime time.Duration, err error) {
	var req LoginRequest
	if err := Decode(r, &req); err != nil {
		return "", 0, err
	}

	switch req {
	case LoginRequest{}:
	case LoginRequest{Code: req.Code}:
		cookie, err = s.codes.redeem(req.Code)
		return cookie, cookieLifetime, err
	case LoginRequest{AppSecret: req.AppSecret}:
		if caller, ok := s.callerBySecret(wire.Secret(req.AppSecret)); ok {
			return s.newCookie(caller), cookieLifetime, nil
		}
		return "", 0, unauthorized.Errorf("log in: no app has this secret; use the secret with which the app's backends connect")
	case LoginRequest{Share: req.Share}:
		if _, expires, ok := s.callerByShare(req.Share); ok {
			return req.Share, time.Until(expires), nil // the token is the cookie, so both end together
		}
		return "", 0, errShareEnded
	}
	return "", 0, BadRequest.Errorf("log in: the request needs exactly one credential; set 'code', 'appSecret' or 'share'")
}

func writeCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// The cookie is Secure if the browser uses HTTPS. The Origin header shows that even behind a proxy that terminates TLS.
		Secure: strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	})
	w.WriteHeader(http.StatusNoContent)
}

// newCookie returns the signed value of a console login's cookie, which is valid for cookieLifetime. Its form is
// EXPIRY.APP.FINGERPRINT.MAC, where the app and the fingerprint of its secret are empty for an operator.
func (s *Server) newCookie(caller Caller) string {
	return s.signCookie(s.cfg.CookieKeys()[0], caller, time.Now().Add(cookieLifetime).Unix())
}

// signCookie returns the value of a login cookie: the expiry, the caller's app and fingerprint, and their HMAC. The HMAC also covers the
// admin token, so that replacing the token ends all logins.
func (s *Server) signCookie(key []byte, caller Caller, expiry int64) string {
	claims := fmt.Sprintf("%d.%s.%s.", expiry, caller.App, caller.fingerprint)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(claims + string(*s.token.Load())))
	return fmt.Sprintf("%s%x", claims, mac.Sum(nil))
}

func (s *Server) callerByCookie(r *http.Request) (caller Caller, ok bool) {
	cookie, err := r.Cookie(cookieName)
	if err != nil {
		return Caller{}, false
	}
	caller, _, ok = s.verifyCookie(cookie.Value)
	caller.LoggedIn = true
	return caller, ok
}

func (s *Server) verifyCookie(value string) (caller Caller, expires time.Time, ok bool) {
	fields := strings.SplitN(value, ".", 4)
	expiry, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil || len(fields) != 4 || time.Now().Unix() >= expiry {
		return Caller{}, expires, false
	}

	ok = true
	if id, isShare := strings.CutPrefix(fields[2], sharePrefix); isShare {
		caller = Caller{App: fields[1], ReadOnly: true, fingerprint: fields[2]}
		ok = s.cfg.HasShare(fields[1], id)
	} else if fingerprint, err := wire.ParseAppID(fields[2]); err == nil {
		caller, ok = s.callerByFingerprint(fingerprint)
	}

	return caller, time.Unix(expiry, 0), ok && slices.ContainsFunc(s.cfg.CookieKeys(), func(key []byte) bool {
		return hmac.Equal([]byte(value), []byte(s.signCookie(key, caller, expiry)))
	})
}
