package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/wire"
)

// S3 is a [Bucket] on a server with the API of Amazon S3. The server must support PUT with If-None-Match.
type S3 struct {
	// URL is the bucket's address, such as "https://games.s3.eu-west-1.amazonaws.com" or "http://localhost:9000/games".
	URL string
	// Prefix is an optional folder within the bucket, such as "chess".
	Prefix string
	// Region is the bucket's region. The default is "us-east-1".
	Region string
	// AccessKey and SecretKey are the credentials.
	AccessKey string
	SecretKey wire.Secret
}

// Create implements [Bucket].
func (s S3) Create(ctx context.Context, folder, name string, data []byte) error {
	_, err := s.request(ctx, http.MethodPut, path.Join(s.Prefix, folder, name), nil, data)
	return err
}

// Read implements [Bucket].
func (s S3) Read(ctx context.Context, folder, name string) ([]byte, error) {
	return s.request(ctx, http.MethodGet, path.Join(s.Prefix, folder, name), nil, nil)
}

// Delete implements [Bucket].
func (s S3) Delete(ctx context.Context, folder, name string) error {
	_, err := s.request(ctx, http.MethodDelete, path.Join(s.Prefix, folder, name), nil, nil)
	return err
}

// List implements [Bucket].
func (s S3) List(ctx context.Context, folder string) (names []string, err error) {
	prefix := strings.TrimPrefix(path.Join(s.Prefix, folder), "/") + "/"
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}}
	for {
		body, err := s.request(ctx, http.MethodGet, "", query, nil)
		if err != nil {
			return nil, err
		}
		var page struct {
			XMLName     xml.Name `xml:"ListBucketResult"`
			Keys        []string `xml:"Contents>Key"`
			IsTruncated bool
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, fmt.Errorf("list %s: %w; check the bucket's URL", prefix, err)
		}
		for _, key := range page.Keys {
			names = append(names, path.Base(key))
			query.Set("start-after", key)
		}
		if !page.IsTruncated {
			return names, nil
		}
	}
}

func (s S3) request(ctx context.Context, method, key string, query url.Values, body []byte) ([]byte, error) {
	address := strings.TrimSuffix(s.URL, "/") + "/" + strings.ReplaceAll(escape(strings.TrimPrefix(key, "/")), "%2F", "/")
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	if method == http.MethodPut {
		req.Header.Set("If-None-Match", "*")
	}
	s.sign(req, body, time.Now())
	// MinIO closes a connection after a rejected PUT. This empty header makes net/http retry, and is not sent.
	req.Header["Idempotency-Key"] = nil
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := readLimited(resp.Body)
	switch status := resp.StatusCode; {
	case status/100 == 2, status == http.StatusNotFound && method == http.MethodDelete:
		return data, err
	case status == http.StatusPreconditionFailed:
		return nil, fs.ErrExist
	case status == http.StatusNotFound && method == http.MethodGet && key != "":
		return nil, fs.ErrNotExist
	}
	var failure struct{ Code string }
	_ = xml.Unmarshal(data, &failure) // the rest of the body may quote the request's credentials
	return nil, fmt.Errorf("%s %s: status %d %.64s; check the bucket and its credentials", method, req.URL.Path, resp.StatusCode, failure.Code)
}

func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// sign adds AWS Signature Version 4 to a request. The signature covers all headers.
func (s S3) sign(req *http.Request, body []byte, now time.Time) {
	stamp, bodyHash := now.UTC().Format("20060102T150405Z"), fmt.Sprintf("%x", sha256.Sum256(body))
	req.Header.Set("X-Amz-Date", stamp)
	req.Header.Set("X-Amz-Content-Sha256", bodyHash)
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
	scope := stamp[:8] + "/" + cmp.Or(s.Region, "us-east-1") + "/s3/aws4_request"
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, scope, sha256.Sum256([]byte(canonical)))
	signature := []byte("AWS4" + string(s.SecretKey))
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(part))
		signature = mac.Sum(nil)
	}
	req.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=%s,Signature=%x", s.AccessKey, scope, signed, signature))
}
