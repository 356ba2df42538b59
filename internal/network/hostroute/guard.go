package hostroute

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// Guard checks the requests of a client whose token is for one room against all rules of the app, so that they cannot name another room to
// the app's server. Unlike a Route, it cannot stop at the first match or rely on one spelling, because it does not know which rule and
// which parser the server uses.
type Guard struct {
	app   wire.AppID
	room  wire.RoomID
	rules []rule
}

// NewGuard returns the Guard for a token that opens only the given room, with the app and the rules in App.RoomRules. It fails if a rule is
// unknown, or if there are none, which means that the app has too many.
func NewGuard(roomRules []byte, room wire.RoomID) (*Guard, error) {
	g := &Guard{room: room}
	lines := roomRules[copy(g.app[:], roomRules):]
	if len(lines) == 0 {
		return nil, errors.New("the app's routes have too many rules; remove some with 'trunkline apps route set'")
	}
	for text := range strings.SplitSeq(string(lines), "\n") {
		parsed, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("the rule %q is unknown; upgrade the agent", text)
		}
		g.rules = append(g.rules, parsed)
	}
	return g, nil
}

// Allows reports whether a request may go to the app's server. It returns false if any of the app's rules finds the name of another room
// than the token's in the request's path, query or headers. A path rule also refuses a path with dot segments, and one that servers may
// split in different ways and that could match the rule.
func (g *Guard) Allows(target string, header http.Header) bool {
	path, query, _ := strings.Cut(target, "?")
	r := &guardedRequest{Guard: g, path: path, query: query, header: header}
	return !slices.ContainsFunc(g.rules, func(each rule) bool { return each.findsOther(r) })
}

// isOther reports whether a name is neither empty nor that of the token's room.
func (g *Guard) isOther(name string) bool {
	room, err := wire.RoomOf(g.app, name)
	return name != "" && (err != nil || room != g.room)
}

// guardedRequest is the request that Guard.Allows checks against each rule. Its path and query are percent-encoded.
type guardedRequest struct {
	*Guard
	path, query string
	header      http.Header
}

func (h headerRule) findsOther(r *guardedRequest) bool {
	var values []string
	for name, more := range r.header {
		if len(name) == len(h) && foldHeader(name) == foldHeader(string(h)) {
			values = append(values, more...)
		}
	}
	return r.isOther(strings.Join(values, ", ")) // as a server joins a repeated header
}

// foldHeader returns a header's name as CGI sees it: in upper case, with an underscore for each character that is no letter or digit.
func foldHeader(name string) string {
	return strings.Map(func(c rune) rune {
		if 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' {
			return c
		}
		return '_'
	}, strings.ToUpper(name))
}

func (q queryRule) findsOther(r *guardedRequest) bool {
	for pair := range strings.SplitSeq(r.query, "&") {
		if slices.ContainsFunc(ValuesOf(pair, string(q)), r.isOther) {
			return true
		}
	}
	return false
}

func (p *pathRule) findsOther(r *guardedRequest) bool {
	if HasDotSegment(unescape(r.path)) {
		return true
	}

	segments, plain := r.firstSegments(len(p.segments))
	if !plain {
		return p.mayMatch(r.path)
	}
	position := slices.Index(p.segments, roomSegment)
	return p.matches(segments) && r.isOther(segments[position]) && !r.isFixed(position)
}

// firstSegments decodes up to n segments of the path, and reports whether all servers agree on them. It returns nil and false if a segment
// is empty, or has a character at which some servers end a segment. The name of the token's own room may have such characters.
func (r *guardedRequest) firstSegments(n int) (segments []string, plain bool) {
	for rest := strings.TrimPrefix(r.path, "/"); rest != "" && len(segments) < n; {
		var segment string
		segment, rest, _ = strings.Cut(rest, "/")
		segment = unescape(segment)
		if segment == "" || strings.ContainsFunc(segment, mayEndSegment) && r.isOther(segment) {
			return nil, false
		}
		segments = append(segments, segment)
	}
	return segments, true
}

// isFixed reports whether the path's segment at a position is plain text of some path rule that finds the token's room in the path, and so
// names no room. With the rules path:/docs/{room} and path:/{room}, the path /docs/plan does not name the room "docs".
func (r *guardedRequest) isFixed(position int) bool {
	return slices.ContainsFunc(r.rules, func(each rule) bool {
		p, ok := each.(*pathRule)
		if !ok || position >= len(p.segments) || isPlaceholder(p.segments[position]) {
			return false
		}
		name, _ := p.find(r.path, "", nil)
		return name != "" && !r.isOther(name)
	})
}

// matches reports whether segments are as many as the rule's, and equal its literal ones. It ignores case, as Express and ASP.NET do.
func (p *pathRule) matches(segments []string) bool {
	return slices.EqualFunc(p.segments, segments, func(want, got string) bool { return isPlaceholder(want) || strings.EqualFold(want, got) })
}

// mayMatch reports whether the decoded path contains each literal segment of the rule, in any order and case, so that it might match.
func (p *pathRule) mayMatch(path string) bool {
	path = strings.ToLower(unescape(path))
	return !slices.ContainsFunc(p.segments, func(want string) bool { return !isPlaceholder(want) && !strings.Contains(path, strings.ToLower(want)) })
}

func isPlaceholder(segment string) bool { return segment == roomSegment || segment == anySegment }

// mayEndSegment reports whether some server ends a decoded segment at c, which holds for a slash, a backslash, ";", "#" and a zero byte.
func mayEndSegment(c rune) bool { return c == '/' || c == '\\' || c == ';' || c == '#' || c == 0 }

// HasDotSegment reports whether some server finds a segment "." or ".." in a decoded path. Like some servers, it takes a backslash for a
// slash, and ignores what follows a semicolon in a segment.
func HasDotSegment(path string) bool {
	for segment := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' || c == '\\' }) {
		name, _, _ := strings.Cut(segment, ";")
		if name == "." || name == ".." {
			return true
		}
	}
	return false
}

// unescape decodes the valid percent escapes in text and keeps the invalid ones as they are, as most servers do.
func unescape(text string) string {
	start, rest, found := strings.Cut(text, "%")
	if !found {
		return text
	}

	decoded := []byte(start)
	for part := range strings.SplitSeq(rest, "%") {
		char, err := hex.DecodeString(part[:min(2, len(part))])
		if err == nil && len(char) == 1 {
			decoded = append(append(decoded, char...), part[2:]...)
		} else {
			decoded = append(append(decoded, '%'), part...)
		}
	}
	return string(decoded)
}
