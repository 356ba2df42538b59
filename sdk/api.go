package sdk

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/internal/network/outbound"
)

const maxResponse = 64 << 10

// API is a client for a node's public HTTP API, which logs users in and creates rooms.
// It is safe for concurrent use and does not retry. If the node rejects a request, the
// error wraps an [*APIError].
type API struct {
	// URL is the base URL of the node's client port, such as "https://edge.example.com".
	URL string
	// App is the app's ID, 64 hex digits.
	App string
	// BackendVersion, if set, makes Create choose a backend with that BackendConfig.Version.
	BackendVersion string
	// Region, if set, names the home region of the rooms that Create creates. They run there whenever that region has a backend.
	Region string
	// HTTPClient sends the requests. The default is http.DefaultClient.
	HTTPClient *http.Client
}

// Credentials identify a user to a login provider.
type Credentials struct {
	// Nickname is the display name for the "nickname" provider.
	Nickname string `json:"nickname,omitempty"`
	// IDToken is the ID token from Google or another OpenID Connect provider.
	IDToken string `json:"idToken,omitempty"`
	// Nonce is the nonce that was used to request IDToken, if any.
	Nonce string `json:"nonce,omitempty"`
}

// APIError is an error response from the HTTP API, with its status, code, message and any recommended delay before a retry.
type APIError struct {
	// Status is the HTTP status code.
	Status int `json:"-"`
	// Code identifies the error, such as "no_backend". It may be empty if a proxy sent the response.
	Code string `json:"code"`
	// Message is a human-readable description of the error.
	Message string `json:"message"`
	// RetryAfter is the delay that the node recommends before a retry, or zero.
	RetryAfter time.Duration `json:"-"`
}

// Error returns the HTTP status code and the message, or the status's standard text if there is no message.
func (e *APIError) Error() string {
	return fmt.Sprintf("HTTP %d: %s", e.Status, cmp.Or(e.Message, http.StatusText(e.Status)))
}

// LoginAnonymous creates an anonymous user and returns the user's token.
func (a API) LoginAnonymous(ctx context.Context) (token string, err error) {
	return a.Login(ctx, "anonymous", Credentials{})
}

// Login logs a user in and returns the user's token. The provider is "anonymous",
// "nickname", "google" or the name of one of the app's OpenID Connect providers.
func (a API) Login(ctx context.Context, provider string, credentials Credentials) (token string, err error) {
	credentials.IDToken = cleanText(credentials.IDToken)
	body, _ := json.Marshal(credentials) // cannot fail for strings
	header := http.Header{"Content-Type": {"application/json"}}
	var response struct {
		Token string `json:"token"`
	}
	if err := a.post(ctx, "login/"+url.PathEscape(provider), header, body, &response); err != nil {
		return "", fmt.Errorf("log in: %w", err)
	}
	return response.Token, nil
}

// Create creates a room on behalf of the token's user and returns the room's ID, for use
// as ClientConfig.Room. The backend receives data in Handlers.NewRoom.
//
// The app's own server passes the app's secret as the token. It then creates as the user
// "server", and an agent's limits for users and addresses do not apply.
func (a API) Create(ctx context.Context, token string, data []byte) (room string, err error) {
	header := http.Header{"Content-Type": {"application/octet-stream"}, "Authorization": {"Bearer " + cleanText(token)}}
	var response struct {
		Room string `json:"stateId"`
	}
	if a.Region != "" {
		header.Set("Trunkline-Region", url.PathEscape(a.Region))
	}
	path := "create"
	if a.BackendVersion != "" {
		path += "?backendVersion=" + url.QueryEscape(a.BackendVersion)
	}

	if err := a.post(ctx, path, header, data, &response); err != nil {
		return "", fmt.Errorf("create room: %w", err)
	}
	return response.Room, nil
}

func (a API) post(ctx context.Context, path string, header http.Header, body []byte, result any) error {
	if u, err := url.Parse(a.URL); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return fmt.Errorf("invalid API.URL %q: want http://HOST[:PORT] or https://HOST[:PORT]", a.URL)
	}
	if a.App == "" {
		return errors.New("API.App is empty; set it to the app's ID")
	}

	target := strings.TrimSuffix(a.URL, "/") + "/" + strings.ToLower(cleanText(a.App)) + "/" + path
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = header
	return doJSON(cmp.Or(a.HTTPClient, outbound.DefaultClient()), req, result)
}

func doJSON(client *http.Client, req *http.Request, result any) error {
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return fmt.Errorf("read response: %w", err)
	}

	if resp.StatusCode != http.StatusOK {
		seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
		apiErr := &APIError{Status: resp.StatusCode, RetryAfter: time.Duration(seconds) * time.Second}
		_ = json.Unmarshal(body, apiErr) // a proxy may send HTML
		return apiErr
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("decode response: %w; check that the URL points to a node's client port", err)
	}
	return nil
}
