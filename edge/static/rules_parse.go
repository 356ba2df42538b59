package static

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/text/unicode/norm"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

const (
	// maxRuleLine is the size limit of a line in _headers. It fits a long content security policy, whereas Cloudflare Pages allows 2,000.
	maxRuleLine = 16 << 10
	// maxProblems is the number of bad lines that are reported for one file.
	maxProblems = 20
)

// framingHeaders are the headers that _headers may not set or remove, because they frame a response or control its connection.
var framingHeaders = []string{
	"Connection", "Content-Length", "Content-Range", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

var (
	// pathLine matches the first line of a rule, which begins with "/" or with a URL's scheme. Indentation means nothing in this format.
	pathLine = regexp.MustCompile(`^(/|[^\s:]+://)`)
	// mistypedPath matches a line that is no header, and was probably meant as the start of a rule.
	mistypedPath = regexp.MustCompile(`^([^\s:]*[/\\*.]|[^\s:!]+$)`)
	// trailingComment matches a header's value in which a space and then "#" or "// " come before any quote, and so seem to begin a comment.
	trailingComment = regexp.MustCompile(`^[^"]*\s(#|//\s)`)

	headerName  = regexp.MustCompile(`^[\w-]+$`)
	wildcard    = regexp.MustCompile(`\*|` + placeholder.String())
	hostPattern = regexp.MustCompile(`^([\w.*-]|` + placeholder.String() + `)+$`)
)

// rulesParser builds the rules of a _headers file line by line, and tracks the rule to which the next header belongs.
type rulesParser struct {
	rules     rules
	current   *rule // receives the next header; nil before the first path, and a throwaway rule after an invalid path
	afterPath bool  // the previous line was a path
}

// parseRules returns the rules in the text of a _headers file, which has passed through usertext.Clean. It skips bad lines, and returns an
// error with the line number for each of the first maxProblems.
func parseRules(text string) (rules, []error) {
	var p rulesParser
	var problems []error
	for i, line := range strings.Split(text, "\n") {
		err := p.parseLine(usertext.Trim(line))
		if err != nil && len(problems) < maxProblems {
			problems = append(problems, fmt.Errorf("line %d: %w", i+1, err))
		}
	}
	return p.rules, problems
}

func (p *rulesParser) parseLine(line string) error {
	followsPath := p.afterPath
	p.afterPath = pathLine.MatchString(line)

	switch {
	case line == "", strings.HasPrefix(line, "#"):
		return nil
	case p.afterPath:
		err := p.startRule(line)
		if err == nil && followsPath {
			return errors.New("the path in the line before has no headers; paths cannot share them, so repeat them below each path")
		}
		return err
	case mistypedPath.MatchString(line):
		p.current = &rule{} // otherwise the previous path would get the headers that follow
		return errors.New("expected a path that begins with /, or a header as in 'Name: value'")
	case p.current == nil:
		return errors.New("a header needs a path in a line above it, such as /*")
	}
	return p.current.parseHeader(line)
}

func (p *rulesParser) startRule(line string) error {
	// If the path is invalid, this throwaway rule takes the headers below it, so that they do not join the previous rule.
	p.current = &rule{}
	if err := checkText(line); err != nil {
		return err
	}

	host, target, err := splitAddress(line)
	if err != nil {
		return err
	}
	if strings.Contains(target, "//") {
		return errors.New("a path cannot have //, and a comment begins with #")
	}
	if strings.ContainsAny(target, "?#") {
		return errors.New("a path cannot have ? or #, because rules ignore the query, and a comment needs a line of its own")
	}

	pattern, err := regexp.Compile("(?s)^(?i:" + translate(host, "[^/]*", "[^/.]+") + ")" + translate(target, ".*", "[^/]+") + "$")
	if err != nil {
		return errors.New("the path has an escape that is not UTF-8")
	}
	p.current = &rule{pattern: pattern, hasHost: host != ""}
	p.rules = append(p.rules, p.current)
	return nil
}

func checkText(line string) error {
	switch {
	case len(line) > maxRuleLine:
		return fmt.Errorf("the line is longer than %d bytes", maxRuleLine)
	case !utf8.ValidString(line):
		return usertext.ErrNotUTF8
	}
	return nil
}

// splitAddress returns the host and the path in a rule's first line. The host is empty unless the line is a URL. It fails for a URL that
// does not begin with https:// and a valid host without a port.
func splitAddress(line string) (host, target string, err error) {
	if strings.HasPrefix(line, "/") {
		return "", line, nil
	}

	rest, isHTTPS := strings.CutPrefix(line, "https://")
	host, target, _ = strings.Cut(rest, "/")
	if !isHTTPS || !hostPattern.MatchString(host) {
		return "", "", errors.New("a URL must begin with https:// and a host without a port; it then matches every scheme and port")
	}
	return host, "/" + target, nil
}

// translate turns the host or path pattern of a rule into a regular expression. Each "*" becomes a group named splat that matches forSplat,
// each ":name" becomes a group of that name that matches forPlaceholder, and the rest is matched literally.
func translate(text, forSplat, forPlaceholder string) string {
	var pattern strings.Builder
	done := 0
	for _, at := range wildcard.FindAllStringIndex(text, -1) {
		pattern.WriteString(quote(text[done:at[0]]))
		if found := text[at[0]:at[1]]; found == "*" {
			pattern.WriteString("(?P<splat>" + forSplat + ")")
		} else {
			pattern.WriteString("(?P<" + found[1:] + ">" + forPlaceholder + ")")
		}
		done = at[1]
	}
	return pattern.String() + quote(text[done:])
}

// quote returns the regular expression for a literal part of a path, after decoding escapes such as %20 and normalizing it to NFC.
func quote(literal string) string {
	if unescaped, err := url.PathUnescape(literal); err == nil {
		literal = unescaped
	}
	return regexp.QuoteMeta(norm.NFC.String(literal))
}

// parseHeader adds a line "Name: value" or "! Name" to the rule, as a header to set or to remove. It returns an error for a malformed line,
// an empty or invalid value, a header that frames the response, and Basic-Auth.
func (r *rule) parseHeader(line string) error {
	if err := checkText(line); err != nil {
		return err
	}

	line, isRemoval := strings.CutPrefix(line, "!")
	name, value, hasColon := strings.Cut(line, ":")
	name = http.CanonicalHeaderKey(usertext.Trim(name))
	value = usertext.Trim(value)

	switch {
	case !headerName.MatchString(name), hasColon == isRemoval:
		return errors.New("expected a header as in 'Name: value', or '! Name' to remove one")
	case slices.Contains(framingHeaders, name):
		return fmt.Errorf("only the node can set %s, which frames the response; remove the line", name)
	case name == "Basic-Auth":
		return errors.New("the node checks no passwords, so Netlify's Basic-Auth protects nothing here; remove the line")
	case isRemoval:
		r.removed = append(r.removed, name)
	case value == "":
		return fmt.Errorf("%s has no value; write '! %[1]s' to remove the header", name)
	case trailingComment.MatchString(value): // other hosts send it as part of the value, which browsers then ignore
		return fmt.Errorf("the value of %s has a comment, which needs a line of its own", name)
	case !httpguts.ValidHeaderFieldValue(value):
		return fmt.Errorf("the value of %s has a control character", name)
	default:
		r.added = append(r.added, field{name, value})
	}
	return nil
}
