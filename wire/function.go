package wire

import (
	"strings"
	"unicode"
)

const maxFunctionName = 100 // bytes

// CleanFunctionName makes a backend's name for a function, such as "match.view", safe for logs, terminals and metric labels. It
// truncates the name and replaces unusual characters with "?".
func CleanFunctionName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsNumber(r) || strings.ContainsRune(" ._$:/#-", r) {
			return r
		}
		return '?'
	}, name[:min(len(name), maxFunctionName)])
}
