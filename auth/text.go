package auth

import (
	"unicode/utf16"
	"unicode/utf8"
)

// appendPair appends "key":"value", and escapes the value with appendText.
func appendPair(dst []byte, key, value string) []byte {
	dst = append(dst, '"')
	dst = append(dst, key...)
	dst = append(dst, `":"`...)
	dst = appendText(dst, value)
	return append(dst, '"')
}

// appendText appends s as the content of an ASCII JSON string. It also escapes > ? ~ and DEL, which makes the base64 and
// base64url encodings identical. Clients can then decode a token with either alphabet. Invalid UTF-8 becomes U+FFFD.
func appendText(dst []byte, s string) []byte {
	for i := 0; i < len(s); {
		c := s[i]
		if c < utf8.RuneSelf {
			i++
			switch {
			case c == '"' || c == '\\':
				dst = append(dst, '\\', c)
			case c < ' ' || c == '>' || c == '?' || c == '~' || c == 0x7f:
				dst = appendEscape(dst, uint16(c))
			default:
				dst = append(dst, c)
			}
			continue
		}
		r, n := utf8.DecodeRuneInString(s[i:])
		i += n
		if high, low := utf16.EncodeRune(r); high != utf8.RuneError {
			dst = appendEscape(appendEscape(dst, uint16(high)), uint16(low))
		} else {
			dst = appendEscape(dst, uint16(r))
		}
	}
	return dst
}

func appendEscape(dst []byte, u uint16) []byte {
	const digits = "0123456789abcdef"
	return append(dst, '\\', 'u', digits[u>>12], digits[u>>8&15], digits[u>>4&15], digits[u&15])
}

// truncateForLog keeps untrusted text from flooding the log.
func truncateForLog(s string) string { return s[:min(len(s), 256)] }
