package store

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// refreshMargin is the time before their expiry at which credentials are refreshed.
const refreshMargin = time.Minute

// Credentials are the keys, with an optional session token and expiry, that sign the requests to an [S3] bucket.
type Credentials struct {
	AccessKey string
	SecretKey wire.Secret
	// SessionToken is set in temporary credentials.
	SessionToken wire.Secret
	// Expires is the time at which the credentials expire, or zero if it is unknown.
	Expires time.Time
}

// CredentialsCache gets S3 credentials from a function, and keeps them until a minute before they expire, or until the server rejects
// them. If the function fails, the cache uses the old ones until they expire. It is safe for concurrent use. Create one with
// [NewCredentialsCache].
type CredentialsCache struct {
	refresh    func(context.Context) (Credentials, error)
	refreshing chan struct{} // holds a value while refresh runs
	current    atomic.Pointer[Credentials]
}

// NewCredentialsCache returns a cache that calls refresh whenever it needs new credentials. The calls do not overlap.
func NewCredentialsCache(refresh func(context.Context) (Credentials, error)) *CredentialsCache {
	return &CredentialsCache{refresh: refresh, refreshing: make(chan struct{}, 1)}
}

func (c *CredentialsCache) get(ctx context.Context) (Credentials, error) {
	if c.refresh == nil {
		return Credentials{}, errors.New("the cache has no function; create it with NewCredentialsCache")
	}

	select {
	case c.refreshing <- struct{}{}:
		defer func() { <-c.refreshing }()
	case <-ctx.Done():
		return Credentials{}, ctx.Err()
	}

	// Look at the credentials only now, because the caller that had the turn before may have refreshed them.
	old := c.current.Load()
	if old.lastFor(refreshMargin) {
		return *old, nil
	}

	fresh, err := c.refresh(ctx)
	fresh = fresh.trimmed()
	if err == nil && (fresh.AccessKey == "" || fresh.SecretKey == "") {
		err = errors.New("the function returned an empty AccessKey or SecretKey")
	}
	if err == nil {
		c.current.Store(&fresh)
	} else if old.lastFor(0) {
		// The refresh begins refreshMargin before the expiry, so the old credentials still work after this failure.
		return *old, nil
	}
	return fresh, err
}

// discard empties the cache if it still holds the credentials that the server has rejected, so that the next request gets new ones.
func (c *CredentialsCache) discard(rejected Credentials) {
	if current := c.current.Load(); current != nil && *current == rejected {
		c.current.CompareAndSwap(current, nil)
	}
}

func (c *Credentials) lastFor(d time.Duration) bool {
	return c != nil && (c.Expires.IsZero() || time.Until(c.Expires) > d)
}

// trimmed returns the credentials with their keys and token stripped of a byte order mark and surrounding white space, which files add.
func (c Credentials) trimmed() Credentials {
	trim := func(s string) string { return strings.TrimSpace(strings.TrimPrefix(s, "\uFEFF")) }
	return Credentials{trim(c.AccessKey), wire.Secret(trim(string(c.SecretKey))), wire.Secret(trim(string(c.SessionToken))), c.Expires}
}

// credentials returns the credentials for the next request: those of the cache s.Credentials if it is set, else the fixed ones, else
// those in the AWS_* environment variables. They are empty if none are configured.
func (s S3) credentials(ctx context.Context) (Credentials, error) {
	if s.Credentials != nil {
		c, err := s.Credentials.get(ctx)
		if err != nil { // not wrapped, because a missing file of credentials must not look like a missing file in the bucket
			return Credentials{}, fmt.Errorf("get credentials from S3.Credentials: %v", err)
		}
		return c, nil
	}
	c := Credentials{AccessKey: s.AccessKey, SecretKey: s.SecretKey, SessionToken: s.SessionToken}
	if c == (Credentials{}) {
		c.AccessKey = os.Getenv("AWS_ACCESS_KEY_ID")
		c.SecretKey = wire.Secret(os.Getenv("AWS_SECRET_ACCESS_KEY"))
		c.SessionToken = wire.Secret(os.Getenv("AWS_SESSION_TOKEN"))
	}
	return c.trimmed(), nil
}

var amazonHost = regexp.MustCompile(`(?:^|\.)s3[.-](?:[a-z]+\.)*([a-z]{2}(?:-[a-z]+)+-\d+)\.(?:vpce\.)?amazonaws\.com(?:\.cn)?$`)

func (s S3) region(host string) string {
	region := s.Region
	if region == "" {
		if match := amazonHost.FindStringSubmatch(strings.ToLower(host)); match != nil {
			region = match[1]
		} else if s.AccessKey == "" { // the variables describe the process's own account, and fixed keys may belong to another server
			region = cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
		}
	}
	return cmp.Or(strings.TrimSpace(region), "us-east-1")
}

// sign adds AWS Signature Version 4 to a request. The signature covers all headers.
func (c Credentials) sign(req *http.Request, region string, body []byte, now time.Time) {
	stamp := now.UTC().Format("20060102T150405Z")
	bodyHash := fmt.Sprintf("%x", sha256.Sum256(body))
	req.Header.Set("X-Amz-Date", stamp)
	req.Header.Set("X-Amz-Content-Sha256", bodyHash)
	if c.SessionToken != "" {
		req.Header.Set("X-Amz-Security-Token", string(c.SessionToken))
	}

	headers := map[string]string{"host": req.URL.Host}
	for name := range req.Header {
		headers[strings.ToLower(name)] = req.Header.Get(name)
	}
	names := slices.Sorted(maps.Keys(headers))
	lines := []string{req.Method, req.URL.EscapedPath(), req.URL.RawQuery}
	for _, name := range names {
		lines = append(lines, name+":"+headers[name])
	}
	signed := strings.Join(names, ";")
	canonical := strings.Join(append(lines, "", signed, bodyHash), "\n")

	scope := stamp[:8] + "/" + region + "/s3/aws4_request"
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, scope, sha256.Sum256([]byte(canonical)))
	signature := []byte("AWS4" + string(c.SecretKey))
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(part))
		signature = mac.Sum(nil)
	}

	req.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%x", c.AccessKey, scope, signed, signature))
}
