// Package auth authenticates users.
//
// [Providers] turns an anonymous, nickname, Google or OIDC login into an [Identity]. [Tokens] issues and verifies the tokens
// that clients present. [LoginConfig] lists the login methods of an app.
//
// A token must have exp and aud, fit in [MaxToken], and be signed with EdDSA by a known key. An issuer must respond
// promptly, with at most 64 KiB and without redirects. Issuers at private addresses are rejected unless the operator allows
// them.
//
// The package knows nothing of client connections or the cluster. It starts no goroutines.
package auth
