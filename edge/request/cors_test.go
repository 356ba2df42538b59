package request_test

import (
	"net/http"
	"strings"
	"testing"
)

const fromPage = "Origin: https://page\r\n"

func (w *fixture) preflight(host, target string) *rawHTTP {
	return w.SendRaw("OPTIONS " + target + " HTTP/1.1\r\nHost: " + host + "\r\n" + fromPage +
		"Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: authorization\r\n\r\n")
}

func allowed(response *http.Response) string {
	var values []string
	for _, name := range []string{"Origin", "Credentials", "Methods", "Headers"} {
		values = append(values, response.Header["Access-Control-Allow-"+name]...)
	}
	return strings.Join(values, " ")
}

// Proves rule web.7.
func TestNodeAllowsCredentialsOnlyWhereNoCookiePasses(t *testing.T) {
	const anyone, page = "* PUT authorization", "https://page true PUT authorization"
	agent, sdk, proxied := newFixture(t, withRoutes, withUploads), newFixture(t, withRoutes), newFixture(t, withHTTPProxy)
	for _, c := range []struct {
		w                  *fixture
		host, target, want string
	}{
		{agent, "x", "/room/abc", page},
		{agent, "own", "/docs/abc", anyone},
		{agent, "own", "/docs/abc?token=bad", anyone},
		{agent, "own", "/docs/def?token=bound.bob.x", anyone},
		{agent, "open", "/no-room", anyone},
		{sdk, "x", "/room/abc?token=" + goodToken, page},
		{sdk, "own", "/docs/abc?token=" + goodToken, anyone},
		{proxied, "x", "/room/abc", anyone},
	} {
		if got := allowed(c.w.preflight(c.host, c.target).Expect(204, "")); got != c.want || len(c.w.Router.Sessions) > 0 {
			t.Errorf("%s%.20s: got %q after %d requests to a room", c.host, c.target, got, len(c.w.Router.Sessions))
		}
	}
}

func TestServerAnswersAPreflightIfItKnowsCORS(t *testing.T) {
	const credentials = "Access-Control-Allow-Origin: https://page\r\nAccess-Control-Allow-Credentials: true\r\nAccess-Control-Allow-Methods: PUT\r\n"
	w := newFixture(t, withRoutes, withUploads)
	for _, c := range []struct {
		host, headers, want string
		status, wantStatus  int
	}{
		{"own", credentials, "https://page true PUT", 200, 200},
		{"own", "Access-Control-Allow-Origin: https://other\r\nAccess-Control-Allow-Headers: a\r\n", "https://other a", 200, 200},
		{"own", "Access-Control-Allow-Origin: https://page\r\n", "* PUT authorization", 200, 204},
		{"own", "", "* PUT authorization", 200, 204},
		{"own", "Access-Control-Allow-Origin: *\r\n", "* PUT authorization", 200, 204},
		{"own", credentials, "* PUT authorization", 404, 204},
		{"open", "", "", 404, 404},
	} {
		conn := w.preflight(c.host, "/docs/abc?token="+goodToken)
		w.AwaitRequest().Answer(uint16(c.status), c.headers, "")
		if got := allowed(conn.Expect(c.wantStatus, "")); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestPageWithCredentialsCanReadTheNodesErrors(t *testing.T) {
	got := newFixture(t).SendRaw("GET /room/abc HTTP/1.1\r\nHost: x\r\n"+fromPage+"\r\n").Expect(401, "no token")
	if allowed(got) != "https://page true" || got.Header.Get("Vary") != "Origin" {
		t.Errorf("got %v", got.Header)
	}
}

func TestPreflightThatAnnouncesARegionOpensNoRoom(t *testing.T) {
	w := newFixture(t, withUploads)
	asks := "Access-Control-Request-Method: GET\r\nAccess-Control-Request-Headers: content-type,trunkline-region\r\n"
	got := w.SendRaw("OPTIONS /room/abc?token="+goodToken+" HTTP/1.1\r\nHost: x\r\n"+fromPage+asks+"\r\n").Expect(204, "") // no backend answers
	if headers := got.Header.Get("Access-Control-Allow-Headers"); headers != "content-type,trunkline-region" {
		t.Errorf("the allowed headers are %q", headers)
	}
}
