// Package localtoken lets the programs of a node's own account use its admin port without setup.
//
// The node writes a new token to its data directory on every start, and names that file when it rejects a request. A client that can read
// the file retries with a proof: an HMAC of the address to which it is connected. Any program can listen on a loopback port and name the
// file, so the client never sends the token itself. The proof that such a program gets is valid only at its own address, and only for the
// token of a node that does not hold that address.
//
// The package starts no goroutines.
package localtoken

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

const (
	// FileName is the name of the token's file in the data directory.
	FileName = "admin-token"

	header      = "Trunkline-Token-File"
	tokenPrefix = "trunkline-local-" // keeps a client from deriving a proof from any other file
	maxFileSize = 128
)

// Token is a node's token, and the absolute path of its file.
type Token struct {
	Path   string
	secret string
}

// Create replaces the token in a data directory. The caller must already listen on the admin port.
func Create(dataDir string) (*Token, error) {
	path, err := filepath.Abs(filepath.Join(dataDir, FileName))
	if err != nil {
		return nil, err
	}
	t := &Token{Path: path, secret: tokenPrefix + rand.Text()}
	return t, osfile.WritePrivate(path, []byte(t.secret+"\n"))
}

// Accepts reports whether bearer is the token, or its proof for the address at which r has arrived.
func (t *Token) Accepts(r *http.Request, bearer string) bool {
	if hmac.Equal([]byte(bearer), []byte(t.secret)) {
		return true
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return ok && hmac.Equal([]byte(bearer), []byte(proof(t.secret, local)))
}

// Challenge names the token's file in the headers of a 401 response.
func (t *Token) Challenge(h http.Header) { h.Set(header, url.PathEscape(t.Path)) }

func proof(secret string, addr net.Addr) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(addr.String()))
	return hex.EncodeToString(mac.Sum(nil))
}

// Transport answers the challenge of a node on this machine, for requests that have no credentials.
type Transport struct {
	Base http.RoundTripper // nil means http.DefaultTransport
}

// RoundTrip returns the node's 401 response if this account cannot read the token.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	base := t.Base
	if base == nil {
		base = http.DefaultTransport
	}
	if r.URL.Scheme != "http" || r.Header.Get("Authorization") != "" || r.Header.Get("Cookie") != "" {
		return base.RoundTrip(r)
	}

	var peer net.Addr
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { peer = info.Conn.RemoteAddr() }}
	resp, err := base.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	if err != nil || resp.StatusCode != http.StatusUnauthorized || !isLoopback(peer) {
		return resp, err
	}
	secret, ok := readNamedToken(resp.Header)
	if !ok {
		return resp, nil
	}
	_ = resp.Body.Close()

	retry := r.Clone(r.Context())
	retry.URL.Host = peer.String() // "localhost" has two addresses, which different programs may hold
	retry.Header.Set("Authorization", "Bearer "+proof(secret, peer))
	if r.GetBody != nil {
		if retry.Body, err = r.GetBody(); err != nil {
			return nil, fmt.Errorf("resend the request body: %w", err)
		}
	}
	return base.RoundTrip(retry)
}

func isLoopback(addr net.Addr) bool {
	if addr == nil {
		return false
	}
	parsed, err := netip.ParseAddrPort(addr.String())
	return err == nil && parsed.Addr().IsLoopback()
}

func readNamedToken(h http.Header) (secret string, ok bool) {
	path, err := url.PathUnescape(h.Get(header))
	isNetworkShare := len(filepath.VolumeName(path)) > len("C:") // Windows would log in to its server
	if err != nil || isNetworkShare || filepath.Base(path) != FileName {
		return "", false
	}
	text, err := osfile.ReadPrivate(path, maxFileSize)
	secret = strings.TrimSpace(string(text))
	return secret, err == nil && strings.HasPrefix(secret, tokenPrefix)
}
