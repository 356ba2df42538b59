package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// transport responds to requests in memory. A response with status 0 is a broken connection.
type transport func(*http.Request) *http.Response

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if resp := f(r); resp.StatusCode != 0 {
		return resp, nil
	}
	return nil, errors.Join(io.ErrUnexpectedEOF, r.Context().Err())
}

func (f transport) bucket() S3 {
	return S3{URL: "http://127.0.0.1/b", AccessKey: "a", SecretKey: "s", HTTPClient: &http.Client{Transport: f}}
}

func respond(status int, body string) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
}

func failure(status int, code string) *http.Response {
	return respond(status, "<Error><Code>"+code+"</Code></Error>")
}

// fakeS3 holds the objects of the bucket "b".
type fakeS3 map[string]string

func (s fakeS3) serve(r *http.Request) *http.Response {
	key := strings.TrimPrefix(r.URL.Path, "/b/")
	data, exists := s[key]
	switch {
	case key == "":
		page := "<ListBucketResult>"
		for key := range s {
			prefix := r.URL.Query().Get("prefix")
			rest, matches := strings.CutPrefix(key, prefix)
			if folder, _, inFolder := strings.Cut(rest, "/"); matches && inFolder && r.URL.Query().Has("delimiter") {
				page += "<CommonPrefixes><Prefix>" + prefix + folder + "/</Prefix></CommonPrefixes>"
			} else if matches {
				page += "<Contents><Key>" + key + "</Key></Contents>"
			}
		}
		return respond(200, page+"</ListBucketResult>")
	case r.Method == http.MethodPut && exists:
		return failure(412, "PreconditionFailed")
	case r.Method == http.MethodPut:
		body, _ := io.ReadAll(r.Body)
		s[key] = string(body)
	case r.Method == http.MethodDelete:
		delete(s, key)
	case !exists:
		return failure(404, "NoSuchKey")
	}
	return respond(200, data)
}

// NewFakeS3 returns an empty bucket for concurrent use. It serves package store_test, which alone can import buckettest.
func NewFakeS3() S3 {
	var mu sync.Mutex
	server := fakeS3{}
	return transport(func(r *http.Request) *http.Response {
		mu.Lock()
		defer mu.Unlock()
		return server.serve(r)
	}).bucket()
}

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

// useStore checks a bucket, and moves a room through three writers.
func useStore(t *testing.T, bucket Bucket) {
	t.Helper()
	_, err := Check(t.Context(), bucket)
	testenv.Check(t, err)
	content := ""
	for range 3 {
		w, state := open(t, bucket, 1)
		if string(state.Content) != content || w.OpensSinceCommit() != 1 {
			t.Fatalf("open %d found %q, want open 1 and %q", w.OpensSinceCommit(), state.Content, content)
		}
		for range 3 {
			content += "x"
			testenv.Check(t, w.Commit(t.Context(), State{Content: []byte(content), Name: "my room"}))
		}
	}
}

// Rule 25.10: A temporary failure of S3 loses and repeats no commit, also if the server has executed the failed request.
func TestS3SurvivesAFailureOfEveryRequest(t *testing.T) {
	for _, c := range []struct {
		status   int
		code     string
		executed bool // the server has executed the request that fails
	}{
		{0, "", false},
		{0, "", true},
		{500, "InternalError", false},
		{500, "InternalError", true},
		{502, "", true},
		{503, "SlowDown", false},
		{503, "", true},
		{504, "", true},
		{429, "", false},
		{409, "ConditionalRequestConflict", false},
		{400, "RequestTimeout", false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, fails := fakeS3{}, false
				useStore(t, transport(func(r *http.Request) *http.Response {
					if fails = !fails; !fails {
						return server.serve(r)
					} else if c.executed {
						server.serve(r)
					}
					return failure(c.status, c.code)
				}).bucket())
			})
		})
	}
}

func TestS3RetryDoesNotClaimTheFileOfAnotherWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := fakeS3{}
		bucket := transport(func(r *http.Request) *http.Response {
			if len(server) == 0 {
				server["room-1/seal"] = "theirs"
				return respond(0, "")
			}
			return server.serve(r)
		}).bucket()
		if err := bucket.Create(t.Context(), "room-1", "seal", []byte("ours")); !errors.Is(err, fs.ErrExist) {
			t.Errorf("got %v", err)
		}
	})
}

func TestS3WorksWithOneWritePerSecondAndKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, written, limited := fakeS3{}, map[string]time.Time{}, 0
		bucket := transport(func(r *http.Request) *http.Response {
			if r.Method != http.MethodGet {
				if time.Since(written[r.URL.Path]) < time.Second {
					limited++
					return failure(429, "TooManyRequests")
				}
				written[r.URL.Path] = time.Now()
			}
			return server.serve(r)
		}).bucket()
		useStore(t, bucket)
		limited = 0
		if _, _, err := Open(t.Context(), Checked{bucket}, 5, 1); err != nil || limited > 0 {
			t.Errorf("opening a room in a checked bucket hit the limit %d times (error %v)", limited, err)
		}
	})
}

func TestS3GivesUpAndNamesTheCause(t *testing.T) {
	for _, c := range []struct {
		status, requests int
		header, value    string
		want             string
	}{
		{503, maxAttempts, "", "", "status 503"},
		{429, 3, "Retry-After", "4", "status 429"},
		{403, 1, "", "", "check the bucket and its credentials"},
		{409, 1, "", "", "status 409"},
		{302, 1, "Location", "/elsewhere", "URL and region"},
		{200, 1, "X-Guploader-Uploadid", "1", "Google Cloud Storage is unsupported"},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			err := transport(func(*http.Request) *http.Response {
				requests++
				resp := respond(c.status, "")
				resp.Header.Set(c.header, c.value)
				return resp
			}).bucket().Create(t.Context(), "room-1", "seal", nil)
			if expectError(t, err, c.want); requests != c.requests {
				t.Errorf("status %d: %d requests, want %d", c.status, requests, c.requests)
			}
		})
	}
}

func TestS3RequestHasADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := transport(func(r *http.Request) *http.Response {
			<-r.Context().Done()
			return respond(0, "")
		}).bucket().Read(t.Context(), "room-1", "seal")
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != defaultDeadline {
			t.Errorf("got %v after %v", err, time.Since(start))
		}
	})
}

func TestS3WaitsForASlowResponse(t *testing.T) {
	for size, delays := range map[int][]time.Duration{0: {time.Hour, 5 * time.Second}, 1 << 20: {9 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			err := transport(func(r *http.Request) *http.Response {
				attempts++
				select {
				case <-time.After(delays[min(attempts, len(delays))-1]):
					return respond(200, "")
				case <-r.Context().Done():
					return respond(0, "")
				}
			}).bucket().Create(t.Context(), "room-1", "state", make([]byte, size))
			if err != nil || attempts != len(delays) {
				t.Errorf("%d bytes: got %v after %d attempts, want %d", size, err, attempts, len(delays))
			}
		})
	}
}

func TestS3ListingFollowsTokensAndAlwaysEnds(t *testing.T) {
	const truncated = "<IsTruncated>true</IsTruncated>"
	token := func(s string) string { return truncated + "<NextContinuationToken>" + s + "</NextContinuationToken>" }
	key := func(s string) string { return "<Contents><Key>room-1/" + s + "</Key></Contents>" }
	list := func(page func(after string) string) (names []string, err error) {
		synctest.Test(t, func(t *testing.T) {
			names, err = transport(func(r *http.Request) *http.Response {
				if time.Sleep(time.Second); r.Context().Err() != nil {
					return respond(0, "")
				}
				query := r.URL.Query()
				return respond(200, "<ListBucketResult>"+page(query.Get("continuation-token")+query.Get("start-after"))+"</ListBucketResult>")
			}).bucket().List(t.Context(), "room-1")
		})
		return names, err
	}
	pages := map[string]string{"": token("1/+ =&amp;"), "1/+ =&": token("2") + key("a"), "2": truncated + key("b"), "room-1/b": key("c")}
	if names, err := list(func(after string) string { return pages[after] }); !slices.Equal(names, []string{"a", "b", "c"}) {
		t.Errorf("got %q (error %v)", names, err)
	}
	for _, page := range []string{truncated, token("same")} {
		_, err := list(func(string) string { return page })
		expectError(t, err, "without a new continuation token")
	}
	_, err := list(func(after string) string { return token(after + "x") })
	expectError(t, err, "deadline exceeded")
}

func TestS3UsesTheStandardVariablesUnlessKeysAreSet(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "env")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "token\r\n")
	t.Setenv("AWS_REGION", "eu-west-3")
	var got string
	bucket := transport(func(r *http.Request) *http.Response {
		got = r.Header.Get("Authorization") + " [" + r.Header.Get("X-Amz-Security-Token") + "]"
		return failure(403, "AccessDenied")
	}).bucket()
	expect := func(parts ...string) {
		t.Helper()
		err := bucket.Delete(t.Context(), "room-1", "seal")
		for _, want := range parts {
			expectError(t, fmt.Errorf("%s %w", got, err), want)
		}
	}
	expect("Credential=a/", "/us-east-1/", "[]")
	bucket.SessionToken = "own"
	expect("Credential=a/", ";x-amz-security-token,", "[own]")
	bucket.AccessKey, bucket.SecretKey, bucket.SessionToken = "", "", ""
	expect("Credential=env/", "/eu-west-3/", ";x-amz-security-token,", "[token]")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	expect("no credentials are set")
}

func TestS3RefreshesCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var issued, revoked int
		var used string
		var providerErr error
		bucket := transport(func(r *http.Request) *http.Response {
			if used, _, _ = strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="), "/"); used <= fmt.Sprint(revoked) {
				return failure(400, "ExpiredToken")
			}
			return respond(200, "")
		}).bucket()
		bucket.Credentials = NewCredentialsCache(func(context.Context) (Credentials, error) {
			if providerErr == nil {
				issued++
			}
			return Credentials{fmt.Sprint(issued), "secret", "token", time.Now().Add(time.Hour)}, providerErr
		})
		expect := func(after time.Duration, key, wantErr string) {
			t.Helper()
			time.Sleep(after)
			if err := bucket.Delete(t.Context(), "room-1", "seal"); used != key || !strings.Contains(fmt.Sprint(err), wantErr) {
				t.Fatalf("got key %s and %v, want key %s and %s", used, err, key, wantErr)
			}
		}
		expect(0, "1", "nil")
		expect(58*time.Minute, "1", "nil")
		expect(90*time.Second, "2", "nil")
		revoked = 2
		expect(0, "3", "nil")
		providerErr = fs.ErrNotExist
		expect(time.Hour-time.Second, "3", "nil")
		expect(time.Minute, "3", "get credentials")
		providerErr, revoked = nil, 9
		expect(0, "5", "ExpiredToken")
	})
}

func TestGoogleCloudStorageHoldsOnlyBackups(t *testing.T) {
	for _, address := range []string{"https://storage.googleapis.com/games", "https://games.storage.googleapis.com"} {
		bucket := transport(func(r *http.Request) *http.Response {
			if r.Header.Get("If-None-Match") != "" {
				t.Errorf("%s got a conditional write", address)
			}
			resp := respond(200, "0000000a")
			resp.Header.Set("X-Guploader-Uploadid", "1")
			return resp
		}).bucket()
		bucket.URL = address
		_, err := Check(t.Context(), bucket)
		expectError(t, err, "Google Cloud Storage is unsupported")
		if err := bucket.Put(t.Context(), "room-1", "seal", nil); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestS3InterpretsItsURL(t *testing.T) {
	for address, want := range map[string]string{
		"gs://games": "Google Cloud Storage", "s3://games": "invalid S3.URL", "": "invalid S3.URL",
	} {
		_, err := S3{URL: address}.address("key", nil)
		expectError(t, err, want)
	}
	for host, want := range map[string]string{
		"games.s3.eu-west-1.amazonaws.com": "eu-west-1", "s3.dualstack.us-gov-west-1.amazonaws.com": "us-gov-west-1",
		"games.s3.amazonaws.com": "us-east-1", "s3.eu-west-1.example.com": "us-east-1",
	} {
		if got := (S3{AccessKey: "a"}).region(host); got != want {
			t.Errorf("%s has the region %s, want %s", host, got, want)
		}
	}
}

func TestS3ReusesTheConnectionsOfConcurrentRooms(t *testing.T) {
	const rooms, rounds = 16, 6
	var connections atomic.Int32
	var arrived sync.WaitGroup
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived.Done()
		arrived.Wait()
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	defer server.Close()
	for range rounds {
		var done sync.WaitGroup
		arrived.Add(rooms)
		for range rooms {
			done.Go(func() {
				if err := (S3{URL: server.URL, AccessKey: "a"}).Delete(t.Context(), "room-1", "seal"); err != nil {
					t.Error(err)
				}
			})
		}
		done.Wait()
	}
	if n := connections.Load(); n > 2*rooms {
		t.Errorf("%d rooms opened %d connections", rooms, n)
	}
}
