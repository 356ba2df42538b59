package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/backoff"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/network/outbound"
)

const (
	defaultDeadline = 10 * time.Second
	// responseTimeout limits the wait for a response, and leaves time for a second attempt if a connection has died silently. It grows with
	// each attempt, and by uploadPerByte for each byte of the body, because the kernel may still be sending the body.
	responseTimeout = 4 * time.Second
	uploadPerByte   = 10 * time.Microsecond
	// A request has up to maxAttempts attempts, with pauses that double from firstPause to maxPause. The pauses add up to at least 3.5
	// seconds, because Cloudflare R2 accepts only one write per second and key.
	maxAttempts            = 9
	firstPause, maxPause   = 50 * time.Millisecond, 2 * time.Second
	maxIdleConnsPerAddress = 256
)

var errNoResponse = errors.New("timeout awaiting the response")

// defaultClient returns the shared HTTP client for S3 buckets without their own. It copies the process's settings for proxies and TLS, but
// keeps more idle connections, because rooms commit concurrently.
var defaultClient = sync.OnceValue(func() *http.Client {
	transport := outbound.NewTransport()
	transport.MaxIdleConns = 0
	transport.MaxIdleConnsPerHost = maxIdleConnsPerAddress
	transport.TLSHandshakeTimeout = responseTimeout
	return &http.Client{Transport: transport}
})

func withDefaultDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, defaultDeadline)
}

// s3Request is one request to a bucket, with all its attempts.
type s3Request struct {
	bucket S3
	method string
	key    string // empty for a listing
	query  url.Values
	body   []byte

	overwrites bool // a PUT has no condition

	// mayHaveSucceeded is set after a failed attempt that the server may have executed.
	mayHaveSucceeded bool
	// hasVersion is set if the response has named a version of the file.
	hasVersion bool
}

func (r *s3Request) isConditional() bool { return r.method == http.MethodPut && !r.overwrites }

// run sends the request to S3, and returns the body of the response. It retries temporary failures with growing pauses, until maxAttempts
// or the deadline, and replaces rejected credentials from a cache once. It returns fs.ErrExist if a file to create exists, and
// fs.ErrNotExist if a file to read or delete is missing.
func (r *s3Request) run(ctx context.Context) ([]byte, error) {
	ctx, cancel := withDefaultDeadline(ctx)
	defer cancel()
	address, err := r.bucket.address(r.key, r.query)
	if err != nil {
		return nil, err
	}
	if r.isConditional() && isGoogle(address.Hostname()) { // it would overwrite the file
		return nil, errGoogle
	}

	refreshed := false
	for attempt := 1; ; attempt++ {
		credentials, err := r.bucket.credentials(ctx)
		if err != nil {
			return nil, err
		}
		timeout := time.Duration(attempt)*responseTimeout + time.Duration(len(r.body))*uploadPerByte
		data, err := r.send(ctx, address, credentials, timeout)
		if err == nil {
			return data, nil
		}

		pause := backoff.Doubled(firstPause, attempt-1, maxPause)
		pause -= rand.N(pause / 2)
		status, responded := errors.AsType[*statusError](err)
		switch {
		case !responded && isTemporary(err):
			r.mayHaveSucceeded = true
		case !responded:
			return nil, err
		case status.isTemporary():
			// A server that fails with 5xx may have executed the request, unless it has only throttled it with SlowDown.
			r.mayHaveSucceeded = r.mayHaveSucceeded || status.status >= 500 && status.code != "SlowDown"
			pause += status.retryAfter
		case status.rejectsCredentials() && r.bucket.Credentials != nil && !refreshed:
			r.bucket.Credentials.discard(credentials)
			refreshed = true
		default:
			return nil, err
		}

		if deadline, _ := ctx.Deadline(); attempt == maxAttempts || time.Until(deadline) < pause {
			return nil, fmt.Errorf("give up after attempt %d: %w", attempt, err)
		}
		if !chans.Sleep(ctx, pause) {
			return nil, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// send signs the S3 request if there are credentials, sends it once, and returns the body of a successful response. It turns a failure
// status into fs.ErrExist, fs.ErrNotExist or a statusError, and Google Cloud Storage's response to a conditional PUT into errGoogle.
// timeout limits the wait for the response's header.
func (r *s3Request) send(ctx context.Context, address *url.URL, credentials Credentials, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	req, err := http.NewRequestWithContext(ctx, r.method, address.String(), bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if r.isConditional() {
		req.Header.Set("If-None-Match", "*")
	}
	if credentials.AccessKey != "" {
		credentials.sign(req, r.bucket.region(address.Hostname()), r.body, time.Now())
	}

	// Follow no redirects, because one would reveal the session token, and can turn a PUT into a GET that succeeds.
	client := *cmp.Or(r.bucket.HTTPClient, defaultClient())
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	timer := time.AfterFunc(timeout, func() { cancel(errNoResponse) })
	resp, err := client.Do(req)
	timer.Stop()
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	// Record whether the response names a version of the file. Ignore Cloudflare R2, which can send that header but keeps no versions.
	r.hasVersion = resp.Header.Get("X-Amz-Version-Id") != "" && !strings.HasSuffix(strings.ToLower(address.Hostname()), ".r2.cloudflarestorage.com")
	data, err := readLimited(resp.Body)
	switch status := resp.StatusCode; {
	case r.isConditional() && resp.Header.Get("X-Guploader-Uploadid") != "":
		return nil, errGoogle
	case status/100 == 2:
		return data, err
	case status == http.StatusPreconditionFailed && r.method == http.MethodPut:
		return nil, fs.ErrExist
	case status == http.StatusNotFound && r.method != http.MethodPut && r.key != "":
		return nil, fs.ErrNotExist
	}

	var failure struct{ Code string }
	_ = xml.Unmarshal(data, &failure) // keep only the code, because the rest of the body may quote the request's credentials
	if r.isConditional() && (resp.StatusCode == http.StatusNotImplemented || failure.Code == "NotImplemented") {
		return nil, fmt.Errorf("PUT %s: status %d: %w", address.Path, resp.StatusCode, ErrNoConditionalWrites)
	}
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 16)
	return nil, &statusError{
		request: r.method + " " + address.Path, status: resp.StatusCode, code: failure.Code,
		retryAfter: time.Duration(seconds) * time.Second, unsigned: credentials.AccessKey == "",
	}
}

// isTemporary reports whether an error of send that is not a statusError may disappear within seconds. All may, except an untrusted
// certificate, an unknown host, a wrong scheme, ErrNoConditionalWrites, and a file that exists or is missing.
func isTemporary(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	dns, _ := errors.AsType[*net.DNSError](err)
	unknownHost := dns != nil && dns.IsNotFound
	return !untrusted && !unknownHost && !errors.Is(err, http.ErrSchemeMismatch) && !errors.Is(err, ErrNoConditionalWrites) &&
		!errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist)
}

// statusError is an S3 response that reports a failure. It has the request's method and path, the HTTP status, S3's error code, the
// Retry-After delay, and whether the request was unsigned.
type statusError struct {
	request    string
	status     int
	code       string
	retryAfter time.Duration
	unsigned   bool
}

func (e *statusError) isTemporary() bool {
	switch e.status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway,
		http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return e.code == "ConditionalRequestConflict" || e.code == "OperationAborted" || e.code == "RequestTimeout"
}

func (e *statusError) rejectsCredentials() bool {
	return e.status == http.StatusUnauthorized || e.status == http.StatusForbidden ||
		e.code == "ExpiredToken" || e.code == "InvalidToken" || e.code == "TokenRefreshRequired"
}

func (e *statusError) Error() string {
	hint := "check the bucket and its credentials"
	switch {
	case e.isTemporary():
		hint = "the server is overloaded or failing"
	case e.status/100 == 3, e.code == "AuthorizationHeaderMalformed":
		hint = "check the bucket's URL and region"
	case e.unsigned:
		hint = "no credentials are set: set S3.Credentials, or the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case e.code == "ExpiredToken":
		hint = "set S3.Credentials to refresh the session token"
	}
	return fmt.Sprintf("%s: status %d %.64s; %s", e.request, e.status, e.code, hint)
}
