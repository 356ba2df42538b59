package agent

import (
	"net/http"
	"strings"
	"testing"
)

func newTestPaths(t testing.TB, serverURL, prefix string) *pathMap {
	template, err := parseServerURL(serverURL)
	if err != nil {
		t.Fatal(err)
	}
	server, _ := roomURL(serverURL, "a b")
	return &pathMap{server: server, fixedParams: fixedParameters(template), scheme: "https", host: "edge.example.com", prefix: prefix}
}

// Rule 17.8: A client cannot replace the room in the agent's URL, and a room that the server has only rejected is released.
func TestTargetIsAppendedToTheAgentsURL(t *testing.T) {
	for _, test := range []struct{ server, target, want string }{
		{"", "", "/"},
		{"", "?", "/?"},
		{"", "//a%2Fb", "//a%2Fb"},
		{"/", "/a%2Fb|%zz?c=%zz;d", "/a%2Fb|%zz?c=%zz;d"},
		{"/docs/{room}", "", "/docs/a%20b"},
		{"/docs/{room}", "/", "/docs/a%20b/"},
		{"", "//a%2Fb|c", "//a%2Fb%7Cc"},
		{"", "//a/%zz", "//a/%25zz"},
		{"/a%2Fb|c", "/d", "/a%2Fb%7Cc/d"},
		{"/docs/", "?a", "/docs/?a"},
		{"/socket.io/?EIO=4&transport=websocket", "/?transport=polling&t=1", "/socket.io/?EIO=4&transport=polling&t=1"},
		{"/?doc={room}", "?d%6Fc=other&doc&a=1", "/?doc=a%20b&a=1"},
		{"/?doc={room}", "?doc[]=r2&DOC=r2&doc%5B0%5D=r2&[doc]=r2&+doc=r2&doc%00x=r2&a=1;doc=r2&docs=1&a[doc]=1", "/?doc=a%20b&docs=1&a[doc]=1"},
		{"/?doc_id={room}&f[doc]={room}", "?doc.id=r2&doc+id=r2&doc[id=r2&F[doc][]=r2&f[page]=1", "/?doc_id=a%20b&f[doc]=a%20b&f[page]=1"},
	} {
		if got := newTestPaths(t, "http://localhost:3000"+test.server, "").toServer(test.target).RequestURI(); got != test.want {
			t.Errorf("%q at %q: got %q, want %q", test.target, test.server, got, test.want)
		}
	}
}

func TestClientCannotOverrideTheAgentsParameters(t *testing.T) {
	for _, test := range []struct{ server, target, want string }{
		{"/?role=viewer", "?role=editor&page=2", "/?role=viewer&page=2"},
		{"/?role=viewer", "?ROLE=editor&r%6Fle=editor&role[]=editor&a=1;role=editor", "/?role=viewer"},
		{"/?transport=bus", "?transport=taxi&EIO=4", "/?transport=bus&EIO=4"},
		{"/?EIO=4&transport=websocket&role=viewer", "?EIO=3&transport=polling&role=editor", "/?role=viewer&EIO=3&transport=polling"},
	} {
		if got := newTestPaths(t, "http://localhost:3000"+test.server, "").toServer(test.target).RequestURI(); got != test.want {
			t.Errorf("%q at %q: got %q, want %q", test.target, test.server, got, test.want)
		}
	}
}

func TestRedirectsLeadThroughTheNode(t *testing.T) {
	const prefix, public = "/room/a%20b", "https://edge.example.com"
	for _, test := range []struct{ server, prefix, location, want string }{
		{"", prefix, "/next%2F?a=/b#c", prefix + "/next%2F?a=/b#c"},
		{"", prefix, "/a%2Fb|c é%zz?|#%2F|", prefix + "/a%2Fb|c é%zz?|#%2F|"},
		{"", "", "/a%2Fb|c#", "/a%2Fb|c#"},
		{"", "", "http://localhost:3000/a%2Fb|c", public + "/a%2Fb|c"},
		{"/docs/{room}", prefix, "/d%6fcs/a b/%2f", prefix + "/%2f"},
		{"", prefix, "next", "next"},
		{"", prefix, prefix + "/next", prefix + "/next"},
		{"", prefix, "http://127.0.0.1:3000/next", public + prefix + "/next"},
		{"", prefix, "http://edge.example.com/next", public + prefix + "/next"},
		{"", prefix, "http://localhost:3001/next", "http://localhost:3001/next"},
		{"", prefix, "//example.com/next", "//example.com/next"},
		{"/docs/{room}", prefix, "/docs/a%20b/", prefix + "/"},
		{"/docs/{room}", prefix, "/docs/a%20bc", "/docs/a%20bc"},
		{"", "", "/next", "/next"},
		{"", "", "http://edge.example.com/next", "http://edge.example.com/next"},
		{"", "", "http://localhost:3000//example.com", public + "//example.com"},
	} {
		header := http.Header{"Location": {test.location}}
		if newTestPaths(t, "ws://localhost:3000"+test.server, test.prefix).rewriteLocation(header); header.Get("Location") != test.want {
			t.Errorf("%+v: got %q", test, header.Get("Location"))
		}
	}
}

// Proves rule 17.8.
func FuzzTargetKeepsItsRoom(f *testing.F) {
	f.Add("/a%2Fb?doc=other")
	m := newTestPaths(f, "ws://localhost:3000/{room}?doc={room}", "/room/a")
	f.Fuzz(func(t *testing.T, target string) {
		u := m.toServer("/" + target)
		if docs := u.Query()["doc"]; !strings.HasPrefix(u.RequestURI(), "/a%20b/") || u.Host != "localhost:3000" || len(docs) != 1 || docs[0] != "a b" {
			t.Errorf("%q leads to %s", target, u.RequestURI())
		}
		m.rewriteLocation(http.Header{"Location": {target}})
	})
}
