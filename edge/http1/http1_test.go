package http1

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	const post = "POST / HTTP/1.1\r\nHost: x\r\n"
	for _, c := range []struct {
		head   string
		want   Framing
		status int
	}{
		{post, Framing{Length: NoBody}, 0},
		{post + "content-length:\t007 \r\nExpect: 100-Continue\r\nConnection: a, Close\r\n", Framing{7, true, true}, 0},
		{post + "Transfer-Encoding: Chunked\r\n", Framing{Length: Chunked}, 0},
		{"GET / HTTP/1.0\r\nExpect: 100-continue\r\n", Framing{Length: NoBody, Close: true}, 0},
		{"GET HTTP://[::1]:80 HTTP/1.0\r\nConnection: Keep-Alive\r\n", Framing{Length: NoBody}, 0},
		{head: post + "Content-Length: 1\r\nContent-Length: 1\r\n", status: 400},
		{head: post + "Content-Length: 1, 1\r\n", status: 400},
		{head: post + "Content-Length: +1\r\n", status: 400},
		{head: post + "Content-Length: \r\n", status: 400},
		{head: post + "Content-Length: 18446744073709551617\r\n", status: 400},
		{head: post + "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n", status: 400},
		{head: post + "Transfer-Encoding: chunked\r\nContent-Length: 0\r\n", status: 400},
		{head: post + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n", status: 400},
		{head: post + "Transfer-Encoding: \vchunked\r\n", status: 400},
		{head: post + "Transfer-Encoding : chunked\r\n", status: 400},
		{head: post + "A: b\r\n Transfer-Encoding: chunked\r\n", status: 400},
		{head: post + "Transfer-Encoding: gzip, chunked\r\n", status: 501},
		{head: "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n", status: 400},
		{head: post + "Expect: more\r\n", status: 417},
		{head: post + "Host: x\r\n", status: 400},
		{head: "GET / HTTP/1.1\r\n", status: 400},
		{head: "GET / HTTP/1.1\r\nHost:\r\n", status: 400},
		{head: "GET / HTTP/1.1\r\nHost: own.example:other.example\r\n", status: 400},
		{head: "GET http://user@x/ HTTP/1.1\r\nHost: x\r\n", status: 400},
		{head: "GET /a#b HTTP/1.1\r\nHost: x\r\n", status: 400},
		{head: "OPTIONS * HTTP/1.1\r\nHost: x\r\n", status: 400},
		{head: post + "Upgrade: websocket\r\n", status: 400},
	} {
		var r Request
		got, status := Framing{}, r.Parse([]byte(c.head+"\r\n"))
		if status == http.StatusOK {
			var p *Problem
			if got, p = r.Check(); p != nil {
				got, status = Framing{}, p.Status
			} else {
				status = 0
			}
		}
		if got != c.want || status != c.status {
			t.Errorf("%q: got %+v and status %d", c.head, got, status)
		}
	}
}

// decode reads a body from src, which arrives in pieces. The status is 200 once the body has ended, and 0 before.
func decode(length int64, src []byte, piece int) (content []byte, used, status int) {
	body, p := NewBody(length, 100)
	for have := 0; p == nil && !body.Done(); {
		var part []byte
		var n int
		if part, n, p = body.Next(src[used:have]); p == nil && n == 0 && have == len(src) {
			return content, used, 0
		} else if n == 0 {
			have = min(have+piece, len(src))
		}
		content, used = append(content, part...), used+n
	}
	if p != nil {
		return nil, 0, p.Status
	}
	return content, used, http.StatusOK
}

func TestChunkedBody(t *testing.T) {
	for src, want := range map[string]int{
		"1\r\na\r\n0A ;x=\"y\"\r\nbcdefghijk\r\n0\r\nSum: 1\r\n\r\n": 200,
		"1\r\na\r\n0\r\n":                        0,
		"1\na\r\n0\r\n\r\n":                      400,
		"1;\rx\r\na\r\n0\r\n\r\n":                400,
		"1\r\nab\r\n0\r\n\r\n":                   400,
		"1\r\naB: c\r\n0\r\n\r\n":                400,
		"0x1\r\na\r\n0\r\n\r\n":                  400,
		"-1\r\n":                                 400,
		"\r\n":                                   400,
		"10000000000000001\r\n":                  400,
		"0\r\nGET / HTTP/1.1\r\n\r\n":            400,
		"1;" + strings.Repeat("x", 2000):         400,
		"1\r\na\r\n64\r\n":                       413,
		"0\r\n" + strings.Repeat("A:\r\n", 9000): 431,
	} {
		for _, piece := range []int{1, len(src)} {
			content, used, status := decode(Chunked, []byte(src), piece)
			if status != want || want == 200 && (string(content) != "abcdefghijk" || used != len(src)) {
				t.Errorf("%.40q in pieces of %d: got %q and status %d", src, piece, content, status)
			}
		}
	}
}

// FuzzRequest checks that the result does not depend on how the input is split, and that net/http finds the same body and the
// same end in each request that both accept.
func FuzzRequest(f *testing.F) {
	f.Add([]byte("POST /a?b HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1;x\r\na\r\n0\r\nA: b\r\n\r\nGET"), uint8(1))
	f.Add([]byte("PUT http://x/ HTTP/1.0\nContent-Length: 2\n\nhi!"), uint8(0))
	f.Fuzz(func(t *testing.T, b []byte, piece uint8) {
		var r Request
		n := HeadEnd(b, 0)
		if n == 0 || r.Parse(b[:n]) != http.StatusOK {
			return
		}
		framing, p := r.Check()
		if p != nil {
			return
		}
		content, used, status := decode(framing.Length, b[n:], len(b))
		if cut, cutUsed, cutStatus := decode(framing.Length, b[n:], int(piece)+1); !bytes.Equal(cut, content) || cutUsed != used || cutStatus != status {
			t.Fatalf("whole: %q, %d, %d; cut: %q, %d, %d", content, used, status, cut, cutUsed, cutStatus)
		}
		rest := bufio.NewReader(bytes.NewReader(b))
		theirs, err := http.ReadRequest(rest)
		if err != nil || status != http.StatusOK {
			return
		}
		body, err := io.ReadAll(theirs.Body)
		if after, _ := io.ReadAll(rest); err == nil && (!bytes.Equal(body, content) || !bytes.Equal(after, b[n+used:])) {
			t.Fatalf("got %q before %q, net/http %q before %q", content, b[n+used:], body, after)
		}
	})
}
