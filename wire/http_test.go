package wire

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
)

func TestHeadsHaveGoldenBytes(t *testing.T) {
	headers := AppendHeader(AppendHeader(nil, "A", "1"), "b", "")
	request := RequestHead{Flags: RequestOwnHost | RequestServer, Method: []byte("PUT"), Target: []byte("/x?y"), Headers: headers}
	const requestBytes = "\x05\x00\x03PUT\x00\x04/x?y\x00\x0bA: 1\r\nb: \r\n"
	var gotRequest RequestHead
	if err := gotRequest.Decode([]byte(requestBytes)); err != nil || !reflect.DeepEqual(gotRequest, request) || string(request.Append(nil)) != requestBytes {
		t.Errorf("decoded %+v, %v; encoded %q", gotRequest, err, request.Append(nil))
	}
	response := ResponseHead{Flags: ResponseWhole, Status: 404, Headers: headers}
	const responseBytes = "\x01\x01\x94\x00\x0bA: 1\r\nb: \r\n"
	var got ResponseHead
	body, err := got.Cut([]byte(responseBytes + "body"))
	if err != nil || string(body) != "body" || !reflect.DeepEqual(got, response) || string(response.Append(nil)) != responseBytes {
		t.Errorf("decoded %+v, %q, %v; encoded %q", got, body, err, response.Append(nil))
	}
	if a, b, c := headers.Get("a"), headers.Get("B"), headers.Get("c"); string(a) != "1" || b == nil || c != nil {
		t.Errorf("Get returned %q, %q and %q", a, b, c)
	}
}

func TestHeadsRejectWhatCouldSplitAnHTTPMessage(t *testing.T) {
	for _, lines := range []string{"A: 1", "A: 1\n", "A:1\r\n", ": 1\r\n", "A B: 1\r\n", "A: 1\rB: 2\r\n", "A: \x00\r\n", "\r\n", "A: 1\r\n\r\nbody\r\n"} {
		if err := (&ResponseHead{Status: 200, Headers: Headers(lines)}).Check(); !errors.Is(err, ErrField) {
			t.Errorf("headers %q: %v", lines, err)
		}
	}
	for _, status := range []uint16{0, 100, 199, 1000} {
		if err := (&ResponseHead{Status: status}).Check(); !errors.Is(err, ErrField) {
			t.Errorf("status %d: %v", status, err)
		}
	}
	for _, target := range []string{"x", "/a b", "/a\r\n", "@host/"} {
		if err := (&RequestHead{Method: []byte("GET"), Target: []byte(target)}).Check(); !errors.Is(err, ErrField) {
			t.Errorf("target %q: %v", target, err)
		}
	}
	large := AppendHeader(nil, "A", strings.Repeat("x", MaxHead))
	if err := (&RequestHead{Method: []byte("GET"), Headers: large}).Check(); !errors.Is(err, ErrTooBig) {
		t.Errorf("large head: %v", err)
	}
}

func TestJoinBodyCarriesARequestWithAndWithoutARegion(t *testing.T) {
	for _, region := range []string{"", "eu"} {
		var got JoinBody
		err := got.Decode((&JoinBody{Region: []byte(region), Request: []byte("head")}).Append(nil))
		if err != nil || string(got.Region) != region || string(got.Request) != "head" {
			t.Errorf("region %q: decoded %+v, %v", region, got, err)
		}
	}
}

func FuzzHeads(f *testing.F) {
	f.Add([]byte("\x05\x00\x03PUT\x00\x04/x?y\x00\x06A: 1\r\n"))
	f.Add([]byte("\x01\x01\x94\x00\x06A: 1\r\nbody"))
	f.Fuzz(func(t *testing.T, input []byte) {
		var request RequestHead
		if request.Decode(input) == nil && !bytes.Equal(request.Append(nil), input) {
			t.Errorf("request %+v has other bytes", request)
		}
		var response ResponseHead
		if body, err := response.Cut(input); err == nil {
			again := ResponseHead{Flags: response.Flags, Status: response.Status}
			for name, value := range response.Headers.All() {
				again.Headers = AppendHeader(again.Headers, name, value)
			}
			if !bytes.Equal(append(again.Append(nil), body...), input) {
				t.Errorf("response %+v has other bytes", response)
			}
		}
	})
}

func TestOnlyEngineIOsParametersMakeALongPoll(t *testing.T) {
	for target, want := range map[string]bool{
		"/socket.io/?EIO=4&transport=polling&t=1":      true,
		"/?room=a&transport=polling&EIO=3":             true,
		"/socket.io/?EIO=4&transport=websocket":        false,
		"/report?transport=polling":                    false,
		"/report?EIO=4&transport=polling-stations":     false,
		"/login?next=/?EIO=4&other_transport=polling":  false,
		"/files/x&EIO=4&transport=polling&y/video.mp4": false,
	} {
		if got := IsLongPoll(target); got != want {
			t.Errorf("IsLongPoll(%q) = %t", target, got)
		}
	}
}
