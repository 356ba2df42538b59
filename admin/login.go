package admin

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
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
	cookieLifetime = 12 * time.Hour
	codeLifetime   = time.Minute
	maxCodesPerApp = 16 // operators count as one app
)

// loginCodes holds the unused one-time codes that this node has issued.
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
	now, unused := time.Now(), 0
	maps.DeleteFunc(c.byHash, func(_ [sha256.Size]byte, login pendingLogin) bool { return now.After(login.expires) })
	for _, login := range c.byHash {
		if login.app == app {
			unused++
		}
	}
	if unused >= maxCodesPerApp {
		return LoginCode{}, tooMany.Errorf("create login code: %d earlier codes are unused; retry in a minute", unused)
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
	cookie, err := s.logIn(r)
	if err != nil {
		s.writeError(w, r, err)
		return
	}
	writeCookie(w, r, cookie, int(cookieLifetime.Seconds()))
}

func serveLogout(w http.ResponseWriter, r *http.Request) { writeCookie(w, r, "", -1) }

func (s *Server) logIn(r *http.Request) (cookie string, err error) {
	var req LoginRequest
	switch err := Decode(r, &req); {
	case err != nil:
		return "", err
	case (req.Code == "") == (req.AppSecret == ""):
		return "", BadRequest.Errorf("log in: the request needs exactly one credential; set either 'code' or 'appSecret'")
	case req.Code != "":
		return s.codes.redeem(req.Code)
	}
	caller, ok := s.callerBySecret(wire.Secret(req.AppSecret))
	if !ok {
		return "", unauthorized.Errorf("log in: no app has this secret; use the secret with which the app's backends connect")
	}
	return s.newCookie(caller), nil
}

func writeCookie(w http.ResponseWriter, r *http.Request, value string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: cookieName, Value: value, Path: "/", MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		// The Origin header has the browser's scheme, even behind a proxy that terminates TLS.
		Secure: strings.HasPrefix(r.Header.Get("Origin"), "https://"),
	})
	w.WriteHeader(http.StatusNoContent)
}

// newCookie returns EXPIRY.APP.FINGERPRINT.MAC. The app and the fingerprint are empty for an operator.
func (s *Server) newCookie(caller Caller) string {
	return s.signCookie(s.cfg.CookieKeys()[0], caller, time.Now().Add(cookieLifetime).Unix())
}

// signCookie includes the admin token in the MAC, so that replacing the token ends all logins.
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
	fields := strings.SplitN(cookie.Value, ".", 4)
	expiry, err := strconv.ParseInt(fields[0], 10, 64)
	if err != nil || len(fields) != 4 || time.Now().Unix() >= expiry {
		return Caller{}, false
	}
	if fingerprint, err := wire.ParseAppID(fields[2]); err == nil {
		if caller, ok = s.callerByFingerprint(fingerprint); !ok {
			return Caller{}, false
		}
	}
	caller.LoggedIn = true
	return caller, slices.ContainsFunc(s.cfg.CookieKeys(), func(key []byte) bool {
		return hmac.Equal([]byte(cookie.Value), []byte(s.signCookie(key, caller, expiry)))
	})
}
