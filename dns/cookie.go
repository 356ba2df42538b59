package dns

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"time"
)

// cookies creates and verifies DNS cookies (RFC 7873) in the layout of RFC 9018. All nodes share the key, so a cookie stays
// valid under anycast.
type cookies struct{ key []byte }

const (
	// clientCookie and ourCookie are the sizes of the client and server cookies. A server cookie consists of a version,
	// three zero bytes, a timestamp and a MAC.
	clientCookie = 8
	ourCookie    = 16
	// A cookie is valid for an hour. Its timestamp may be up to five minutes in the future, to allow for clock skew between
	// nodes.
	cookieAge, cookieAhead = time.Hour, 5 * time.Minute
)

func newCookies(secret [32]byte) cookies {
	key, err := hkdf.Key(sha256.New, secret[:], nil, "trunkline dns cookie", 32)
	if err != nil {
		panic(err) // HKDF fails only for an oversized key length
	}
	return cookies{key}
}

// answer returns the cookie for the response, and reports whether the query's cookie proves that the source address is
// genuine. If the query's cookie is malformed, ok is false.
func (c cookies) answer(received string, from netip.Addr, now time.Time) (full string, proved, ok bool) {
	b, err := hex.DecodeString(received)
	if err != nil || len(b) != clientCookie && (len(b) < 2*clientCookie || len(b) > 40) {
		return "", false, false
	}
	seconds := uint32(now.Unix())
	if len(b) == clientCookie+ourCookie {
		issued := binary.BigEndian.Uint32(b[clientCookie+4:])
		age := int32(seconds - issued) // the signed difference stays correct when the 32-bit time wraps
		inTime := age <= int32(cookieAge.Seconds()) && age >= -int32(cookieAhead.Seconds())
		proved = inTime && hmac.Equal(b[clientCookie:], c.make(b[:clientCookie], from, issued))
	}
	return hex.EncodeToString(append(b[:clientCookie:clientCookie], c.make(b[:clientCookie], from, seconds)...)), proved, true
}

// make returns the server cookie for a client.
func (c cookies) make(client []byte, from netip.Addr, seconds uint32) []byte {
	out := binary.BigEndian.AppendUint32([]byte{1, 0, 0, 0}, seconds)
	mac := hmac.New(sha256.New, c.key)
	for _, part := range [][]byte{client, out, from.AsSlice()} {
		_, _ = mac.Write(part)
	}
	return append(out, mac.Sum(nil)[:8]...)
}
