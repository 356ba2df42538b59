package sdk

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"
)

func (c *Client) fetchToken(ctx context.Context, renew bool) (string, error) {
	if c.cfg.TokenSource == nil {
		return cleanText(c.cfg.Token), nil
	}
	c.tokenMu.Lock()
	defer c.tokenMu.Unlock()
	token, err := c.cfg.TokenSource(ctx, renew)
	if err != nil {
		return "", err
	}
	token = cleanText(token)
	user := tokenUserID(token)
	if user != "" && c.user != "" && user != c.user {
		c.cfg.Log.Warn("TokenSource returned a token for another user, so resent messages may be handled twice")
	}
	c.user, c.lastToken = user, token
	return token, nil
}

// currentToken returns the session's token without calling TokenSource.
func (c *Client) currentToken() string {
	c.tokenMu.Lock()
	defer c.tokenMu.Unlock()
	return cmp.Or(c.lastToken, cleanText(c.cfg.Token))
}

// tokenUserID returns the user ID in a token, or "" if there is none. It does not verify the token.
func tokenUserID(token string) string {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return ""
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil {
		return ""
	}
	var claims struct {
		User    string `json:"id"`
		Subject string `json:"sub"` // set in tokens from IssueToken
	}
	_ = json.Unmarshal(payload, &claims)
	return cmp.Or(claims.Subject, claims.User)
}
