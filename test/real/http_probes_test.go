//go:build e2e

package real

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// probe is a request and the server's response. The zero value is a GET that gets 200 and a short text.
type probe struct {
	name string // the column "when" of the table has its start

	method, target  string
	header, trailer string // for parseHeader
	size            int64  // of the body
	chunked         bool   // the request states no length
	noToken         bool   // the client appends none, but replaces {token} in target and header
	fromProxy       bool
	http1Only       bool
	raw             string // the whole request, for what net/http would not send
	reused          bool   // another request precedes raw on its connection

	status         int
	responseHeader string // {server} stands for the server's own address
	respond        responder
	answersEarly   bool // the server does not read the body

	// The table says that a value changes, and these say to what.
	want   observation
	wantAt map[entrance]observation
}

type responder func(http.ResponseWriter, *http.Request, *visit)

// largeBody exceeds the highest --max-message.
const largeBody = 16 << 20

// probesFor returns the probes for a major version of HTTP.
func probesFor(version int) []probe {
	all := slices.Concat(urlProbes, headerProbes, uploadProbes, responseProbes, redirectProbes, corsProbes)
	for _, method := range strings.Fields("GET HEAD POST PUT PATCH DELETE OPTIONS PROPFIND QUERY TRACE") {
		all = append(all, probe{name: "the method " + method, method: method})
	}
	for _, status := range []int{201, 204, 304, 401, 404, 418, 429, 500, 502, 503, 599} {
		all = append(all, probe{name: fmt.Sprint("status ", status), status: status, responseHeader: "Retry-After: 7"})
	}
	if version == 2 {
		return slices.DeleteFunc(all, func(p probe) bool { return p.http1Only })
	}
	for _, p := range rawProbes {
		again := p
		again.name += ", on a used connection"
		again.reused = true
		all = append(all, p, again)
	}
	return all
}

// each returns a header line for each of the names.
func each(names string) string { return strings.Join(strings.Fields(names), ": x\n") + ": x\n" }

var urlProbes = []probe{
	{name: "the root", target: "/"},
	{name: "escapes", target: "/a%2Fb%2fc/%41%20%25/caf%C3%A9/%FF"},
	{name: "punctuation", target: "/a;b=c/@:,+$!*'()~/.well-known/..."},
	{name: "unescaped characters", target: "/a%2Fb|c^[d]"},
	{name: "empty segments", target: "//a///b/"},
	{name: "a dot segment", target: "/a/../b/./c"},
	{name: "a dot segment with escapes", target: "/a%2F%2e%2e%2Fb"},
	{name: "an odd query", target: "/?b=2&a=1&a=&&c&d=%zz;e=+%20|[]?/&mytoken=1"},
	{name: "a token in the header, and an empty query", target: "/page?", header: "Authorization: Bearer {token}", noToken: true},
	{name: "a URL of 8 KB", target: "/" + strings.Repeat("a", 8000)},
	{name: "too long a URL", target: "/" + strings.Repeat("a", 17_000)},
	{name: "too long a URL, by far", target: "/" + strings.Repeat("a", 40_000), http1Only: true},
	{name: "no token", noToken: true},
	{name: "a token in the query", target: "/?a=1&token={token}&b=2", noToken: true, wantAt: map[entrance]observation{
		roomPath: {"request url": "/?a=1&b=2"}, tokenRoute: {"request url": "/?a=1&b=2"},
	}},
}

var headerProbes = []probe{
	{name: "repeated headers", header: "X-A: 1\nX-A: 2, 3\nX-A: 1\nAccept: a/b\nAccept: c/d", responseHeader: "X-B: 2\nX-B: 1"},
	{name: "odd headers", header: oddHeaders, responseHeader: oddHeaders},
	{name: "large headers", header: "X-A: " + strings.Repeat("a", 12_000), responseHeader: "X-B: " + strings.Repeat("b", 16_000)},
	{name: "too large a request head", header: strings.Repeat("X-A: "+strings.Repeat("a", 1000)+"\n", 17)},
	{name: "too large a request head, in lines", header: strings.Repeat("X-A: a\n", 120)},
	{name: "too large a response head", responseHeader: "X-B: " + strings.Repeat("b", 30_000)},
	{name: "the room's header twice", header: "X-Room: hall\nX-Room: hall"},
	{name: "no user agent", header: "User-Agent:"},
	{name: "an idempotency key", method: "POST", size: 10, header: "Idempotency-Key: 1"},
	{name: "the server's own login", header: "Authorization: Basic YTpi", status: 401, responseHeader: `WWW-Authenticate: Basic realm="a"`},
	{name: "a token in the header", header: "Authorization: Bearer {token}", noToken: true},
	{name: "a service worker's script", header: "Service-Worker: script"},
	{name: "cookies", header: "Cookie: a=1; b=\"2\"", responseHeader: "Set-Cookie: a=1; HttpOnly\nSet-Cookie: b=2; Expires=" + fixedDate},
	{
		name: "the console's cookie", header: "Cookie: a=1; trunkline_console=x", responseHeader: "Set-Cookie: trunkline_console=x",
		wantAt: map[entrance]observation{loginRoute: {"request Cookie": "a=1"}},
	},
	{
		name: "a domain that covers another app", responseHeader: "Set-Cookie: a=1; Domain=web.test; Secure",
		wantAt: map[entrance]observation{loginRoute: {"response Set-Cookie": "a=1; Secure"}},
	},
	{name: "headers of one connection", http1Only: true, header: hopHeaders + "TE: gzip", responseHeader: hopHeaders},
	{name: "`Connection` names it", http1Only: true, header: "Connection: X-A\nX-A: 1", responseHeader: "Connection: X-B\nX-B: 1"},
	{
		name: "a client has sent it", header: forwardedHeaders + each("Trunkline-Room Trunkline-Server X_Forwarded_For Proxy"),
		want: observation{"request X-Forwarded-For": "127.0.0.1", "request X-Forwarded-Proto": "https", "request Trunkline-Room": "hall"},
	},
	{
		name: "a trusted proxy has sent it", fromProxy: true, header: forwardedHeaders + each(`X-Forwarded-Port X-Forwarded-Protocol
			X-Forwarded-Scheme X-Forwarded-Ssl X-Forwarded-Server X-Forwarded-Path X-Forwarded-Uri X_Forwarded_User`),
		want: observation{"request X-Forwarded-For": "192.0.2.1", "request X-Forwarded-User": "ann"},
	},
	{name: "headers for a proxy in front", responseHeader: each("X-Accel-Redirect X-Sendfile X-Accel-Buffering")},
	{name: "headers for the whole origin", responseHeader: each(`Set-Cookie2 Set-Login Service-Worker-Allowed Clear-Site-Data
		Strict-Transport-Security Alt-Svc NEL Report-To Reporting-Endpoints Public-Key-Pins Public-Key-Pins-Report-Only Expect-CT
		Accept-CH Critical-CH Origin-Agent-Cluster Use-As-Dictionary Secure-Session-Registration`)},
	{
		name: "the server's own policies", responseHeader: each("Content-Security-Policy X-Content-Type-Options Vary Cache-Control Server"),
		wantAt: map[entrance]observation{roomPath: {"response Content-Security-Policy": "x\nsandbox", "response X-Content-Type-Options": "nosniff"}},
	},
}

const (
	oddHeaders       = "X-Empty:\nX_Under.Score!: 1\nX-Text: caf\u00e9 \xff\t\"a:  b\""
	forwardedHeaders = "X-Forwarded-For: 192.0.2.1\nX-Forwarded-Proto: http\nX-Forwarded-Host: other.test\nX-Forwarded-Prefix: /other\n" +
		"X-Forwarded-User: ann\nX-Real-IP: 192.0.2.1\nForwarded: for=192.0.2.1\n"
)

var hopHeaders = each(`Keep-Alive Proxy-Connection Proxy-Authenticate Proxy-Authorization Upgrade HTTP2-Settings
	Sec-WebSocket-Key Sec-WebSocket-Accept Sec-WebSocket-Version Sec-WebSocket-Extensions`)

var uploadProbes = []probe{
	{name: "a small upload", method: "POST", size: 1000, header: "Content-Encoding: gzip\nContent-Type: multipart/form-data; boundary=a"},
	{name: "a GET with a body", size: 10},
	{name: "an upload of the message limit", method: "PUT", size: 1 << 20},
	{name: "an upload just above the message limit", method: "PUT", size: 1<<20 + 1},
	{name: "a large upload", method: "PUT", size: largeBody},
	{name: "a large chunked upload", method: "POST", size: largeBody, chunked: true},
	{name: "a short body of unstated length", method: "POST", size: 1000, chunked: true},
	{name: "trailers after a small upload", method: "POST", size: 1000, chunked: true, trailer: "X-Sum: 1\nX-Sum: 2"},
	{name: "trailers after a larger upload", method: "POST", size: 2 << 20, chunked: true, trailer: "X-Sum: 1"},
	{
		name: "a withheld header among the trailers", method: "POST", size: 10, chunked: true, trailer: "X-Sum: 1\nX-Sum: 2\nTrunkline-Server: true",
		want: observation{"request trailers": sumTrailer["response trailers"]},
	},
	{name: "a small upload that expects 100", method: "PUT", size: 1000, header: "Expect: 100-continue"},
	{name: "a larger upload that expects 100", method: "PUT", size: 2 << 20, header: "Expect: 100-continue"},
	{name: "the server refuses an upload", method: "PUT", size: largeBody, header: "Expect: 100-continue", answersEarly: true, status: 403},
	{name: "an early refusal", method: "PUT", size: largeBody, answersEarly: true, status: 413},
	{name: "an early success", method: "PUT", size: largeBody, answersEarly: true},
	{name: "too large a body", method: "PUT", size: 1<<30 + 1, answersEarly: true},
}

var responseProbes = []probe{
	{name: "a file", respond: serveFile},
	{name: "the head of a file", method: "HEAD", respond: serveFile},
	{name: "a range", header: "Range: bytes=5-70004\nIf-Range: \"v1\"", respond: serveFile, want: observation{statusKey: "206"}},
	{name: "a range beyond the end", header: "Range: bytes=200000-", respond: serveFile, want: observation{statusKey: "416"}},
	{name: "a cached file", header: `If-None-Match: "v1"`, respond: serveFile, want: observation{statusKey: "304"}},
	{name: "a large download", respond: serveDownload},
	{name: "gzip", header: "Accept-Encoding: gzip, br", respond: serveGzip},
	{name: "the server sends none: type", respond: serveWithout("Content-Type")},
	{name: "the server sends none: date", respond: serveWithout("Date")},
	{name: "early hints", respond: serveHints, want: observation{"response interim": "103 [</a.css>; rel=preload]\n103 [</b.js>; rel=preload]\n"}},
	{name: "a client that accepts trailers", header: "TE: trailers", want: observation{"request Te": "trailers"}},
	{name: "a short response of unstated length", respond: serveTrailer("hello", "X-Never-Sent")},
	{name: "announced trailers", responseHeader: "Trailer: X-Sum", respond: serveTrailer("hello", "X-Sum"), want: sumTrailer},
	{name: "announced trailers without a body", responseHeader: "Trailer: X-Sum", respond: serveTrailer("", "X-Sum"), want: sumTrailer},
	{name: "unannounced trailers", respond: serveTrailer("hello", http.TrailerPrefix+"X-Sum"), want: sumTrailer},
	{name: "a withheld header among the trailers of a response", respond: serveTrailer("hello", http.TrailerPrefix+"X-Sendfile")},
	{name: "status 426", http1Only: true, status: 426, responseHeader: "Upgrade: websocket\nConnection: Upgrade", want: observation{"response Upgrade": "websocket"}},
	{name: "a stream", respond: serveStream},
	{name: "an event stream", header: "Accept: text/event-stream", responseHeader: "Content-Type: text/event-stream", respond: serveStream},
	{name: "an aborted stream", respond: serveAborted, want: observation{"response body": "aborted"}},
	{name: "an aborted download", respond: serveAbortedDownload, want: observation{"response body": "aborted"}},
}

var sumTrailer = observation{"response trailers": "X-Sum: 1\r\nX-Sum: 2\r\n"}

var redirectProbes = []probe{
	{name: "a redirect to another site", status: 302, responseHeader: "Location: https://other.test/a%2Fb|c?d#e"},
	{name: "a redirect to another site without a scheme", status: 302, responseHeader: "Location: //other.test/a"},
	{name: "a redirect within the room", status: 307, responseHeader: "Location: /a%2Fb|c?d=1#e", wantAt: map[entrance]observation{
		roomPath:   {"response Location": "/room/hall/a%2Fb|c?d=1&token={token}#e"},
		tokenRoute: {"response Location": "/a%2Fb|c?d=1&token={token}#e"},
	}},
	{name: "a redirect within the room, relative", status: 303, responseHeader: "Location: next", wantAt: map[entrance]observation{
		roomPath:   {"response Location": "next?token={token}"},
		tokenRoute: {"response Location": "next?token={token}"},
	}},
	{name: "a redirect to the server's address", status: 301, responseHeader: "Location: http://{server}/a", wantAt: map[entrance]observation{
		roomPath:   {"response Location": "https://edge.web.test/room/hall/a?token={token}"},
		tokenRoute: {"response Location": "https://tokens.web.test/a?token={token}"},
		loginRoute: {"response Location": "https://login.web.test/a"},
	}},
}

const (
	pageOrigin = "Origin: https://page.test\n"
	preflight  = pageOrigin + "Access-Control-Request-Method: PUT\nAccess-Control-Request-Headers: x-a"
	allowPage  = "Access-Control-Allow-Origin: https://page.test\nAccess-Control-Allow-Credentials: true\n"
	allowPut   = allowPage + "Access-Control-Allow-Methods: PUT\nAccess-Control-Allow-Headers: x-a"
)

// withoutCredentials keeps the cookies of a route from other sites.
var withoutCredentials = map[entrance]observation{
	tokenRoute: {"response Access-Control-Allow-Origin": "*", "response Access-Control-Allow-Credentials": ""},
}

var corsProbes = []probe{
	{name: "an allowed origin", header: pageOrigin, responseHeader: allowPage + "Access-Control-Expose-Headers: X-B"},
	{name: "another origin than the allowed one", header: "Origin: https://other.test", responseHeader: allowPage},
	{name: "an origin that the server ignores", header: pageOrigin, wantAt: withoutCredentials},
	{name: "an allowed preflight", method: "OPTIONS", header: preflight, status: 204, responseHeader: allowPut},
	{name: "a preflight that the server ignores", method: "OPTIONS", header: preflight, status: 405, wantAt: withoutCredentials},
	{
		name: "a preflight without a token, from a proxy with its own login", method: "OPTIONS", header: preflight, noToken: true, fromProxy: true,
		wantAt: map[entrance]observation{roomPath: withoutCredentials[tokenRoute]},
	},
	{name: "a preflight without a token", method: "OPTIONS", header: preflight, noToken: true, responseHeader: allowPut, wantAt: withoutCredentials},
}

const (
	rawHead    = " {target} HTTP/1.1\r\nHost: {host}\r\n{visit}\r\n"
	rawGet     = "GET" + rawHead
	rawPost    = "POST" + rawHead
	rawChunked = rawPost + "Transfer-Encoding: chunked\r\n\r\n"
)

var rawProbes = []probe{
	{name: "HTTP 1.0", raw: strings.Replace(rawGet, "1.1", "1.0", 1) + "\r\n"},
	{name: "an unknown version", raw: strings.Replace(rawGet, "1.1", "3.0", 1) + "\r\n"},
	{name: "an absolute URL", raw: strings.Replace(rawGet, " ", " https://{host}", 1) + "\r\n", want: observation{"request url": "/page"}},
	{name: "the method CONNECT", raw: "CONNECT" + rawHead + "\r\n"},
	{name: "an empty line before the request", raw: "\r\n" + rawGet + "\r\n", want: observation{statusKey: "200"}},
	{name: "bare line feeds", raw: strings.ReplaceAll(rawGet, "\r", "") + "\n"},
	{name: "a folded header", raw: rawGet + "X-A: 1\r\n 2\r\n\r\n"},
	{name: "a space before a colon", raw: rawGet + "X-A : 1\r\n\r\n"},
	{name: "a header without a colon", raw: rawGet + "X-A\r\n\r\n"},
	{name: "a control character", raw: rawGet + "X-A: 1\x002\r\n\r\n"},
	{name: "a space in the URL", target: "/a b", raw: rawGet + "\r\n"},
	{name: "an invalid escape", target: "/%zz", raw: rawGet + "\r\n"},
	{name: "an ambiguous URL, with a fragment", target: "/a#b", raw: rawGet + "\r\n"},
	{name: "an ambiguous URL, with a user", raw: strings.Replace(rawGet, " ", " https://ann@{host}", 1) + "\r\n"},
	{name: "an invalid WebSocket handshake", raw: rawGet + "Upgrade: websocket\r\n\r\n"},
	{name: "a foreign host or port", raw: strings.Replace(rawGet, "{host}", "{host}:1", 1) + "\r\n"},
	{name: "no host", raw: "GET {target} HTTP/1.1\r\n\r\n"},
	{name: "two hosts", raw: rawGet + "Host: {host}\r\n\r\n"},
	{name: "two equal lengths", raw: rawPost + "Content-Length: 1\r\nContent-Length: 1\r\n\r\na"},
	{name: "two different lengths", raw: rawPost + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"},
	{name: "a signed length", raw: rawPost + "Content-Length: +1\r\n\r\na"},
	{name: "an unknown transfer coding", raw: rawPost + "Transfer-Encoding: gzip\r\n\r\n"},
	{name: "an unknown expectation", raw: rawGet + "Expect: more\r\n\r\n"},
	{name: "a short body of unstated length, with an extension", raw: rawChunked + "1;a=b\r\na\r\n0\r\n\r\n"},
	{name: "a short body of unstated length, after a false one", raw: rawPost + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n"},
	{name: "a malformed chunk", raw: rawChunked + "z\r\na\r\n0\r\n\r\n"},
	{name: "too large a trailer", raw: rawChunked + "1\r\na\r\n0\r\nX-A: " + strings.Repeat("a", 17_000) + "\r\n\r\n"},
	{name: "too long a URL, alone", target: "/" + strings.Repeat("a", 17_000), raw: rawGet + "\r\n", want: observation{statusKey: "414"}},
}
