package wire

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrRegion means that a client has named an invalid region as its room's home.
var ErrRegion = errors.New("region must be at most 64 bytes of printable text")

// CheckRegion returns ErrRegion unless a client may name the region. The empty name stands for none.
func CheckRegion(region string) error {
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	if len(region) > MaxRegion || !utf8.ValidString(region) || strings.ContainsFunc(region, isUnprintable) {
		return ErrRegion
	}
	return nil
}
