package usertext

import (
	"regexp"
	"strings"
)

// placeholders match text that was meant to produce or name a secret. Each is narrow enough that a random secret does not match.
var placeholders = []struct {
	kind    string
	pattern *regexp.Regexp
}{
	{"a command that no shell has run", regexp.MustCompile(
		"^\\$\\(.+\\)$|\\$\\([\\w./-]+ .*\\)|`[\\w./-]+( .*)?`$|^(pwgen|uuidgen|head|cat|node|python3?) +[-/]|openssl +rand|/dev/u?random")},
	{"an unexpanded variable", regexp.MustCompile(
		`^\$\{.+\}$|\$\{[A-Z_]{3,}[^}]*\}|\{\{ *[\w.]{3,}.*\}\}|^\$(env:)?([A-Z0-9]+(_+[A-Z0-9]+)+|[a-z0-9]+(_+[a-z0-9]+)+)$|^%[A-Z0-9_]+%$|^<%=? .+%>$`)},
	{"the location of a secret", regexp.MustCompile(
		`^(~|\.\.?)?(/[a-z0-9_.-]+){2,}$|^(~|\.\.?)?/(run|etc|var|mnt|opt|srv|home|Users|secrets)/|^[\w.-]*(/[\w.-]+)*\.(secret|txt|key|env)$|` +
			`^[A-Z]:\\[\w .-]+\\|^[a-z+]{2,}://|^(file|vault|arn:aws):|^projects/.+/secrets/`)},
	{"a placeholder", regexp.MustCompile(
		`^<[\w .,'-]+>$|^([xX]+|0+|\*+)$|(?i:^(change|replace)[-_ ]?(me|this|with)|^your[-_ ].*(secret|key)|[-_ ](secret|key|goes)[-_ ]here$)`)},
}

// PlaceholderKind describes a secret that is obviously not the intended one, and so can be guessed. It returns "" for any other secret.
func PlaceholderKind(secret string) string {
	text := strings.Trim(secret, "\"' \t\r\n") // docker run --env-file keeps quotes
	for _, p := range placeholders {
		if p.pattern.MatchString(text) {
			return p.kind
		}
	}
	return ""
}
