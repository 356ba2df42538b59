// Package usertext reads text as editors and shells save it. A byte order mark, UTF-16, other line ends and stray white space
// give the same result as clean UTF-8. Every text file and JSON request body from a person passes through it.
//
// Bytes that are not valid UTF-8 pass unchanged, except in JSON. The package starts no goroutines.
package usertext

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	encodings "golang.org/x/text/encoding/unicode"
)

const bom = "\ufeff"

// These errors report text whose encoding the package cannot decode.
var (
	ErrUTF32   = errors.New("the encoding is UTF-32; save the text as UTF-8")
	ErrUTF16   = errors.New("the encoding looks like UTF-16, but the text is damaged or mixes encodings; save it as UTF-8")
	ErrNotUTF8 = errors.New("the encoding is neither UTF-8 nor UTF-16; save the text as UTF-8")
)

// detectUTF16 returns the byte order if the text starts with a byte order mark of UTF-16, or with an ASCII character and a zero byte in
// either order. Otherwise ok is false.
func detectUTF16(start []byte) (order encodings.Endianness, ok bool) {
	isASCII := func(c byte) bool { return c >= '\t' && c <= '~' }
	switch {
	case len(start) < 2:
	case start[0] == 0xff && start[1] == 0xfe, isASCII(start[0]) && start[1] == 0:
		return encodings.LittleEndian, true
	case start[0] == 0xfe && start[1] == 0xff, start[0] == 0 && isASCII(start[1]):
		return encodings.BigEndian, true
	}
	return order, false
}

func isUTF32(data []byte) bool {
	_, little := detectUTF16(data)
	_, big := detectUTF16(data[min(2, len(data)):])
	return len(data) >= 4 && (little && data[2]|data[3] == 0 || big && data[0]|data[1] == 0)
}

// decode returns data as UTF-8 without a byte order mark. It converts and so copies only UTF-16, and fails for UTF-32 and damaged UTF-16.
func decode(data []byte) ([]byte, error) {
	if isUTF32(data) {
		return nil, ErrUTF32
	}
	if order, ok := detectUTF16(data); ok {
		utf16 := encodings.UTF16(order, encodings.IgnoreBOM)
		text, _ := utf16.NewDecoder().Bytes(data) // replaces what it cannot decode, which the round trip reveals
		if again, _ := utf16.NewEncoder().Bytes(text); !bytes.Equal(again, data) {
			return nil, ErrUTF16
		}
		data = text
	}
	return bytes.TrimLeft(data, bom), nil
}

// isBlank reports whether r is white space, or an invisible character that copying from a web page leaves behind.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// Trim removes white space, byte order marks and zero-width spaces from both ends of s.
func Trim(s string) string { return strings.TrimFunc(s, isBlank) }

// List returns a new slice of the items after Trim, without those that are then empty.
func List(items []string) []string {
	list := items[:0:0]
	for _, item := range items {
		if item = Trim(item); item != "" {
			list = append(list, item)
		}
	}
	return list
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Clean returns data as UTF-8, with lines that end in LF and have no trailing white space. It also removes the byte order
// marks of files that were joined. Indentation and line numbers stay. It fails for UTF-32, and for damaged or partial UTF-16.
func Clean(data []byte) (string, error) {
	data, err := decode(data)
	if bytes.IndexByte(data, 0) >= 0 && utf8.Valid(data) { // PowerShell's >> appends UTF-16 to any file
		return "", ErrUTF16
	}
	lines := strings.Split(lineEnds.Replace(string(data)), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRightFunc(strings.TrimLeft(line, bom), isBlank)
	}
	return strings.Join(lines, "\n"), err
}

// JSON returns a JSON text in UTF-8 or UTF-16 as UTF-8, without a byte order mark or surrounding white space. It rejects other encodings,
// because encoding/json would replace their letters silently. The result may share memory with data.
func JSON(data []byte) ([]byte, error) {
	data, err := decode(data)
	if err == nil && !utf8.Valid(data) {
		return nil, ErrNotUTF8
	}
	return bytes.TrimFunc(data, isBlank), err
}

// maxFileBytes is large enough for a bundle of all public CAs in UTF-16.
const maxFileBytes = 4 << 20

// ReadFile returns the [Clean] text of a file. It fails for a file of more than 4 MiB.
func ReadFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()

	data, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxFileBytes {
		return "", fmt.Errorf("%s is larger than %d bytes; check the path", path, maxFileBytes)
	}

	text, err := Clean(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReadPEM returns the text of a PEM file without indentation and empty lines. Package pem silently skips a block that is indented.
func ReadPEM(path string) ([]byte, error) {
	text, err := ReadFile(path)
	return []byte(strings.Join(List(strings.Split(text, "\n")), "\n") + "\n"), err
}

// NewReader returns a reader that yields a stream's text as UTF-8 without a byte order mark, and converts UTF-16. A stream may be binary,
// so UTF-16 without a mark must begin with two ASCII characters. To find the encoding, NewReader blocks for up to four bytes, but not
// beyond a first line in UTF-8.
func NewReader(stream io.Reader) io.Reader {
	r := bufio.NewReader(stream)
	start, _ := r.Peek(1)
	if len(start) == 1 && start[0] != '\n' {
		start, _ = r.Peek(2)
	}

	order, isUTF16 := detectUTF16(start)
	if isUTF16 && bytes.IndexByte(start, 0) >= 0 {
		start, _ = r.Peek(4)
		second, ok := detectUTF16(start[2:])
		isUTF16 = ok && second == order
	}
	if isUTF16 {
		return encodings.UTF16(order, encodings.UseBOM).NewDecoder().Reader(r)
	}

	if string(start) == bom[:2] {
		if start, _ = r.Peek(len(bom)); string(start) == bom {
			_, _ = r.Discard(len(bom))
		}
	}
	return r
}
