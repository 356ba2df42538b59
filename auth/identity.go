package auth

import "time"

// Built-in login types. A custom OIDC login uses its configured name as its type.
const (
	TypeAnonymous = "anonymous"
	TypeNickname  = "nickname"
	TypeGoogle    = "google"
)

// Identity is an authenticated user. Nodes store only Type, ID and Name. Email, Locale and Picture appear only in the token.
type Identity struct {
	Type, ID, Name         string
	Email, Locale, Picture string
	// Renewable is set for a guest whose login has asked for a token that [Tokens.VerifyGuest] accepts.
	Renewable bool
	// Room, if set, restricts the token that [Tokens.Mint] issues to one room. Nodes of 0.4.0 ignore that restriction.
	Room string
}

// Verified holds the claims of a verified token.
type Verified struct {
	// App is the app ID, as 64 lowercase hexadecimal digits.
	App string
	// ID, Type and Name are the user's ID, login type and display name. Type is empty if the app's own server issued the
	// token.
	ID, Type, Name string
	// Room, if set, restricts the token to one room. Otherwise the token is valid for all rooms of the app.
	Room string
	// Data is optional JSON for the backend, at most 1 KiB. The caller must not modify it.
	Data []byte
	// Server reports whether the token has the claim "server", which counts only if the app's own server issued it.
	Server bool
	// Expires is the time in the token's exp claim. Verify accepts the token until Expires plus [Leeway].
	Expires time.Time
}

// IsGuest reports whether the user has logged in anonymously or with a nickname.
func (id *Identity) IsGuest() bool { return id.Type == TypeAnonymous || id.Type == TypeNickname }
