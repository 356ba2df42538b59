package client

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func proxyHeaderV2(command, family byte, body string) string {
	return proxySignature2 + string([]byte{command, family, byte(len(body) >> 8), byte(len(body))}) + body
}

var (
	ports               = "\x10\x00\x01\xbb"
	proxyHeaderIPv4     = proxyHeaderV2(0x21, 0x11, "\xc0\x00\x02\x01\x0a\x00\x00\x01"+ports)
	proxyHeaderIPv6     = proxyHeaderV2(0x21, 0x21, "\x20\x01\x0d\xb8"+strings.Repeat("\x00", 11)+"\x01"+strings.Repeat("\x00", 16)+ports)
	proxyHeaderWithTLVs = proxyHeaderV2(0x21, 0x11, "\xc0\x00\x02\x01\x0a\x00\x00\x01"+ports+"\xea\x00\x01x"+strings.Repeat("\x04\x00\x00", 1000))
)

func TestProxyHeader(t *testing.T) {
	for name, c := range map[string]struct{ header, want string }{
		"version 1":                      {"PROXY TCP4 192.0.2.1 10.0.0.1 4096 443\r\n", "192.0.2.1"},
		"version 1, IPv6":                {"PROXY TCP6 2001:db8::1 2001:db8::2 4096 443\r\n", "2001:db8::1"},
		"version 1, IPv4 as nginx does":  {"PROXY TCP6 192.0.2.1 2001:db8::2 4096 443\r\n", "192.0.2.1"},
		"version 1, no address":          {"PROXY UNKNOWN\r\n", ""},
		"version 1, ignored address":     {"PROXY UNKNOWN ffff::1 ffff::2 1 2\r\n", ""},
		"version 2":                      {proxyHeaderIPv4, "192.0.2.1"},
		"version 2, IPv6":                {proxyHeaderIPv6, "2001:db8::1"},
		"version 2, more than addresses": {proxyHeaderWithTLVs, "192.0.2.1"},
		"version 2, health check":        {proxyHeaderV2(0x20, 0, ""), ""},
		"version 2, a Unix socket":       {proxyHeaderV2(0x21, 0x31, strings.Repeat("x", 216)), ""},
	} {
		r := strings.NewReader(c.header + "what follows")
		addr, err := readProxyHeader(r)
		if err != nil || addr.IsValid() != (c.want != "") || addr.IsValid() && addr.String() != c.want {
			t.Errorf("%s: %v, %v", name, addr, err)
		}
		if rest, _ := io.ReadAll(r); string(rest) != "what follows" {
			t.Errorf("%s: %q is left", name, rest)
		}
	}
}

func TestInvalidProxyHeader(t *testing.T) {
	for name, header := range map[string]string{
		"a request":                 "GET / HTTP/1.1\r\n\r\n",
		"TLS":                       "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\x00",
		"another word":              "PROXYING TCP4 192.0.2.1 10.0.0.1 4096 443\r\n",
		"UDP in version 1":          "PROXY UDP4 192.0.2.1 10.0.0.1 4096 443\r\n",
		"no port":                   "PROXY TCP4 192.0.2.1 10.0.0.1 4096\r\n",
		"no address":                "PROXY TCP4 localhost 10.0.0.1 4096 443\r\n",
		"an end without CR":         "PROXY TCP4 192.0.2.1 10.0.0.1 4096 443\n",
		"a line without end":        "PROXY TCP4 " + strings.Repeat("1", 200),
		"version 3":                 proxyHeaderV2(0x31, 0x11, "\xc0\x00\x02\x01\x0a\x00\x00\x01"+ports),
		"an unknown command":        proxyHeaderV2(0x22, 0x11, "\xc0\x00\x02\x01\x0a\x00\x00\x01"+ports),
		"too short for its address": proxyHeaderV2(0x21, 0x11, "\xc0\x00\x02\x01"),
	} {
		if addr, err := readProxyHeader(strings.NewReader(header)); !errors.Is(err, errNoProxyHeader) {
			t.Errorf("%s: %v, %v", name, addr, err)
		}
	}
	for _, whole := range []string{"PROXY TCP4 192.0.2.1 10.0.0.1 4096 443\r\n", proxyHeaderIPv6} {
		for n := range len(whole) {
			if addr, err := readProxyHeader(strings.NewReader(whole[:n])); err == nil {
				t.Errorf("%d bytes of %q: %v", n, whole, addr)
			}
		}
	}
}

func FuzzProxyHeader(f *testing.F) {
	for _, header := range []string{
		"PROXY TCP4 192.0.2.1 10.0.0.1 4096 443\r\n", "PROXY UNKNOWN\r\n", proxyHeaderIPv4, proxyHeaderIPv6, proxyHeaderWithTLVs, proxyHeaderV2(0x20, 0, ""),
	} {
		f.Add([]byte(header))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := bytes.NewReader(b)
		addr, err := readProxyHeader(r)
		if err != nil {
			return
		}
		// The bytes after the header must not affect the result.
		n := len(b) - r.Len()
		again := bytes.NewReader(append(bytes.Clone(b[:n]), "GET / HTTP/1.1"...))
		if other, err := readProxyHeader(again); err != nil || other != addr || again.Len() != 14 {
			t.Fatalf("%q: %v, then %v, %v with %d bytes left", b[:n], addr, other, err, again.Len())
		}
	})
}
