package hostroute

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file parses, validates and normalizes the origins whose pages may show a room's host in a frame.

const (
	// MaxFrameAncestors is the maximum number of origins that one route may allow to show its rooms in a frame.
	MaxFrameAncestors = 16
	// maxOrigin is the maximum size of an origin in bytes. Together with the prefix frameMark, such an origin fits into a stored rule.
	maxOrigin = 200
)

// originHost matches the host names that a Content-Security-Policy can have.
var originHost = regexp.MustCompile(`^([a-z0-9-]{1,63}\.)*[a-z0-9-]{1,63}$`)

// SplitOrigins splits the values of a flag at commas and white space, and drops empty items.
// The flag parser splits only at commas, but `trunkline apps route` prints origins with spaces between them, and users may paste that.
func SplitOrigins(values []string) []string {
	return strings.FieldsFunc(strings.Join(values, ","), func(c rune) bool { return c == ',' || unicode.IsSpace(c) })
}

// parseFrameAncestors parses the origins that may frame the rooms of a wildcard route, and removes duplicates. It fails for an invalid
// origin, for one whose host the wildcard itself matches, and for more than MaxFrameAncestors.
func parseFrameAncestors(texts []string, wildcard string) (origins []string, err error) {
	for _, text := range texts {
		origin, err := parseOrigin(text)
		if err != nil {
			return nil, err
		}
		if TakesOrigin(wildcard, origin) {
			return nil, fmt.Errorf("invalid origin %s: that is the host of a room, and no room may frame another; "+
				"serve the page from a host outside %s", origin, wildcard)
		}

		if !slices.Contains(origins, origin) {
			origins = append(origins, origin)
		}
		if len(origins) > MaxFrameAncestors {
			return nil, fmt.Errorf("a route names at most %d origins that may frame its rooms", MaxFrameAncestors)
		}
	}
	return origins, nil
}

// TakesOrigin reports whether a wildcard such as *.example.com matches the host of origin, which is an entry of [Route.FrameAncestors].
func TakesOrigin(wildcard, origin string) bool {
	_, host, _ := strings.Cut(origin, "://")
	return Takes(wildcard, HostOf(host))
}

// parseOrigin validates an origin, and returns it in the form in which browsers send it. A missing scheme means https, but is an error for
// an IP address, a name without a dot, and a name under localhost. Its errors omit any password or query of the text.
func parseOrigin(text string) (string, error) {
	if strings.Contains(text, "@") { // the text may have a password, so the error omits it
		return "", fmt.Errorf("invalid origin: remove the part that ends with %q", "@")
	}

	origin, err := normalizeOrigin(strings.TrimSpace(text))
	if err != nil {
		shown, _, _ := strings.Cut(text, "?") // a pasted address may have a token
		return "", fmt.Errorf("invalid origin %.100q: %w", shown, err)
	}
	return origin, nil
}

var errNoOrigin = errors.New("use the scheme, the host and any port of the page, as in https://app.example.com or http://localhost:5173")

func normalizeOrigin(text string) (string, error) {
	switch strings.Trim(strings.ToLower(text), `'"`) {
	case "self":
		return "", errors.New("a room's own pages can always frame it; name only other origins")
	case "none", "null":
		return "", errors.New("by default no other page can frame a room; name only the origins that may")
	}

	hasScheme := strings.Contains(text, "://")
	if !hasScheme {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	switch {
	case strings.Contains(text, "*"):
		return "", errors.New("a wildcard could include rooms and the pages of strangers; name each origin")
	case err != nil || len(text) > 4*maxOrigin || !utf8.ValidString(u.Host) || u.Scheme != "https" && u.Scheme != "http":
		return "", errNoOrigin
	case strings.HasPrefix(u.Host, "["):
		return "", errors.New("browsers match no IPv6 address in a policy for frames; use a name")
	}

	host, err := toASCII(u.Hostname())
	if err != nil || !originHost.MatchString(host) {
		return "", errNoOrigin
	}

	_, addrErr := netip.ParseAddr(host)
	isLocal := addrErr == nil || !strings.Contains(host, ".") || Within(host, "localhost") // such a page may well lack TLS
	port, ok := portSuffix(u)
	origin := u.Scheme + "://" + host + port
	switch {
	case !ok || !hasScheme && isLocal || len(origin) > maxOrigin:
		return "", errNoOrigin
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return "", fmt.Errorf("browsers cannot tell the pages of one origin apart; use %s if all of them may frame the rooms", origin)
	}
	return origin, nil
}

// portSuffix returns the colon and the port of a URL's origin, or "" if the URL has no port or the default one of its scheme. ok is false
// for a port that is 0 or out of range.
func portSuffix(u *url.URL) (suffix string, ok bool) {
	if u.Port() == "" {
		return "", true
	}

	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if u.Scheme == "https" && port == 443 || u.Scheme == "http" && port == 80 {
		return "", true
	}
	return ":" + strconv.FormatUint(port, 10), err == nil && port != 0
}
