package store

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// S3 is a [Bucket] on a server with the API of Amazon S3. The server must support PUT with If-None-Match, which Google Cloud
// Storage does not.
//
// The methods retry temporary failures. If their context has no deadline, they give up after 10 seconds.
type S3 struct {
	// URL is the bucket's address, such as "https://games.s3.eu-west-1.amazonaws.com" or "http://localhost:9000/games".
	URL string
	// Prefix is an optional folder within the bucket, such as "chess".
	Prefix string
	// Region is the bucket's region. If it is empty, the first of these applies: the region in a URL of Amazon S3, the environment variables
	// AWS_REGION and AWS_DEFAULT_REGION (only without AccessKey), and "us-east-1".
	Region string
	// AccessKey and SecretKey are fixed credentials. The default is the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and
	// AWS_SESSION_TOKEN.
	AccessKey string
	SecretKey wire.Secret
	// SessionToken accompanies a temporary AccessKey.
	SessionToken wire.Secret
	// Credentials, if set, supplies credentials that expire, and replaces the fixed ones.
	Credentials *CredentialsCache
	// HTTPClient sends the requests. The default client keeps up to 256 idle connections to each server.
	HTTPClient *http.Client
}

// ErrNoConditionalWrites means that an S3 server has rejected a conditional PUT as not implemented, or is known to ignore the condition.
var ErrNoConditionalWrites = errors.New("the server does not support conditional writes (If-None-Match), which backends need; " +
	"use it only for backups")

// Create implements [Bucket]. It uploads the file with a conditional PUT, and returns [fs.ErrExist] if the file exists. If a retry finds a
// file with the same data, which an attempt with a lost response may have written, that counts as success.
func (s S3) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := refuseHiddenLocation(ctx, s, s.Prefix, folder, name); err != nil {
		return err
	}

	ctx, cancel := withDefaultDeadline(ctx)
	defer cancel()
	put := s3Request{bucket: s, method: http.MethodPut, key: s.key(folder, name), body: data}
	_, err := put.run(ctx)
	if errors.Is(err, fs.ErrExist) && put.mayHaveSucceeded { // the file may come from an attempt whose response was lost
		found, readErr := s.Read(ctx, folder, name)
		isOwnFile := readErr == nil && bytes.Equal(found, data)
		readFailed := readErr != nil && !errors.Is(readErr, fs.ErrNotExist)
		if isOwnFile || readFailed {
			return readErr
		}
	}
	return err
}

// Put uploads a file without a condition, and replaces any existing one. It is for backups on a server where Create fails with
// [ErrNoConditionalWrites]. It cannot fence a writer.
func (s S3) Put(ctx context.Context, folder, name string, data []byte) error {
	if err := refuseHiddenLocation(ctx, s, s.Prefix, folder, name); err != nil {
		return err
	}
	put := s3Request{bucket: s, method: http.MethodPut, key: s.key(folder, name), body: data, overwrites: true}
	_, err := put.run(ctx)
	return err
}

// Read implements [Bucket]. It downloads a file, or returns [fs.ErrNotExist] if the file is missing.
func (s S3) Read(ctx context.Context, folder, name string) ([]byte, error) {
	get := s3Request{bucket: s, method: http.MethodGet, key: s.key(folder, name)}
	return get.run(ctx)
}

// Delete implements [Bucket]. It deletes a file, and also succeeds if the file is missing.
func (s S3) Delete(ctx context.Context, folder, name string) error {
	del := s3Request{bucket: s, method: http.MethodDelete, key: s.key(folder, name)}
	if _, err := del.run(ctx); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// List implements [Bucket]. It returns the names of a folder's files, from all pages of the listing.
func (s S3) List(ctx context.Context, folder string) (names []string, err error) {
	ctx, cancel := withDefaultDeadline(ctx)
	defer cancel()
	files, _, err := s.list(ctx, s.key(folder, "")+"/", false)
	for _, file := range files {
		names = append(names, file.name())
	}
	return names, err
}

// s3Object is a file in a listing.
type s3Object struct {
	Key  string
	Size int64
}

func (o s3Object) name() string { return path.Base(o.Key) }

// Folders implements [FolderLister]. It returns the names of the folders below s.Prefix. The default deadline applies to each page.
func (s S3) Folders(ctx context.Context) ([]string, error) {
	_, folders, err := s.list(ctx, strings.TrimPrefix(s.key("", "")+"/", "/"), true)
	return folders, err
}

// list reads all pages of an S3 listing, and returns the files below a prefix. If grouped is set, it returns the name
// of each folder there instead of that folder's files.
func (s S3) list(ctx context.Context, prefix string, grouped bool) (files []s3Object, folders []string, err error) {
	for query, seen := (url.Values{}), map[string]bool{}; ; {
		if grouped {
			query.Set("delimiter", "/")
		}
		query.Set("list-type", "2")
		query.Set("prefix", prefix)
		if seen[query.Encode()] {
			return nil, nil, fmt.Errorf("list %s: the server truncates the listing without a new continuation token; use a server that supports ListObjectsV2", prefix)
		}
		seen[query.Encode()] = true

		get := s3Request{bucket: s, method: http.MethodGet, query: query}
		body, err := get.run(ctx)
		if err != nil {
			return nil, nil, err
		}

		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"`
			Contents              []s3Object
			Folders               []string `xml:"CommonPrefixes>Prefix"`
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, nil, fmt.Errorf("list %s: %w; check the bucket's URL", prefix, err)
		}

		files = append(files, page.Contents...)
		for _, folder := range page.Folders {
			folders = append(folders, path.Base(folder))
		}

		switch {
		case !page.IsTruncated:
			return files, folders, nil
		case page.NextContinuationToken != "":
			query = url.Values{"continuation-token": {page.NextContinuationToken}}
		case len(page.Contents) > 0:
			// The server has truncated the listing without a token, so continue after its last key.
			query = url.Values{"start-after": {page.Contents[len(page.Contents)-1].Key}}
		}
	}
}

// IsVersioned reports whether a bucket that has passed [Check] keeps versions or delete markers of deleted files. It reads the file
// store/id, and looks for a version ID in the response. It reports false if that read fails, and for Cloudflare R2.
func (s S3) IsVersioned(ctx context.Context) bool {
	get := s3Request{bucket: s, method: http.MethodGet, key: s.key(idFolder, idName)}
	_, err := get.run(ctx)
	return err == nil && get.hasVersion
}

func (s S3) key(folder, name string) string {
	return strings.TrimPrefix(path.Join(s.Prefix, folder, name), "/")
}

var errGoogle = fmt.Errorf("a bucket of Google Cloud Storage is unsupported as a store: %w", ErrNoConditionalWrites)

func isGoogle(host string) bool {
	return strings.HasSuffix("."+strings.ToLower(host), ".storage.googleapis.com")
}

// address returns the URL of a key in the bucket, with the given query. It fails if s.URL is not an HTTP(S) URL.
func (s S3) address(key string, query url.Values) (*url.URL, error) {
	base := strings.TrimSuffix(strings.TrimSpace(s.URL), "/")
	u, err := url.Parse(base + "/" + strings.ReplaceAll(escape(key), "%2F", "/"))
	switch {
	case err == nil && u.Scheme == "gs":
		return nil, errors.New("invalid S3.URL; Google Cloud Storage can hold only backups, at https://storage.googleapis.com/BUCKET")
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, errors.New("invalid S3.URL; use an HTTP address, such as https://BUCKET.s3.REGION.amazonaws.com")
	}
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	return u, nil
}

func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
