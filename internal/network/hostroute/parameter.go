package hostroute

import (
	"slices"
	"strings"
)

// ValuesOf returns every decoded value that some server could read for the named parameter from pair, which is the text between two
// ampersands of a query. It accepts other servers' spellings of the name, and also splits pair at semicolons, as older servers do.
func ValuesOf(pair, parameter string) (values []string) {
	readings := []string{pair}
	if strings.Contains(pair, ";") {
		readings = append(readings, strings.Split(pair, ";")...)
	}
	for _, reading := range readings {
		key, value, _ := strings.Cut(strings.ReplaceAll(reading, "+", " "), "=")
		if isSpellingOf(unescape(key), parameter) {
			values = append(values, unescape(value))
		}
	}
	return values
}

// phpNames replaces spaces, dots and "[" in a parameter's name with underscores, as PHP does for a name without closed brackets.
var phpNames = strings.NewReplacer(" ", "_", ".", "_", "[", "_")

// isSpellingOf reports whether some server takes a decoded key for a parameter. ASP.NET ignores letter case. Express, Rails and
// PHP read doc[] and doc[0] as doc. PHP also drops leading spaces, and all that follows a zero byte.
func isSpellingOf(key, parameter string) bool {
	key, _, _ = strings.Cut(strings.TrimSpace(key), "\x00")
	same := func(a, b string) bool { return strings.EqualFold(phpNames.Replace(a), phpNames.Replace(b)) }
	got, want := bracketParts(key), bracketParts(parameter)
	if same(key, parameter) {
		return true
	}
	return len(want) > 0 && len(got) >= len(want) && slices.EqualFunc(got[:len(want)], want, same)
}

// bracketParts splits a query parameter's name at square brackets, so that filter[doc] gives filter and doc.
func bracketParts(key string) []string {
	return strings.FieldsFunc(key, func(c rune) bool { return c == '[' || c == ']' })
}
