// Package hostroute finds the room of a request that arrives at an app's own host, and checks the names of such hosts. Its
// [Guard] applies the same rules to what the app's server receives.
//
// It has no state, no goroutine and no I/O. No method changes a Route, so goroutines may share it.
package hostroute

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/wire"
)

// These constants limit the number of a route's rules, and the size of each rule.
const (
	MaxRules = 8
	MaxRule  = 255 // bytes
)

// Route leads the requests of one host to the rooms of an app. It holds the rules that find a request's room, a default room, and the
// settings for logins, exclusive access and frames.
type Route struct {
	App         wire.AppID
	ServerLogin bool // the app's server checks logins, so the node requires no token
	Exclusive   bool // the app's clients cannot use /room/ and /agent/
	HostPerRoom bool // each room has a host of its own, so RoomOfHost takes the place of Room

	// FrameAncestors are the origins, such as https://app.example.com, whose pages may show a room's own host in a frame.
	FrameAncestors []string

	Host         string // such as *.notes.example.com with HostPerRoom; empty for any other route of 'trunkline dev'
	SharedDomain string // the longest parent domain of Host that contains another app's host, or ""

	rules       []rule
	texts       []string // of rules
	defaultRoom string
}

// New validates and parses a stored route, whose rules have the forms path:/parties/*/{room}, query:NAME and header:NAME, or are only
// [HostRule]. The stored rules may also carry the route's exclusive mark and frame ancestors. Requests that match no rule go to
// defaultRoom, unless that is empty.
func New(app wire.AppID, stored []string, defaultRoom string, serverLogin bool) (*Route, error) {
	spec := SpecOfRules(stored)
	rules, exclusive := spec.Rules, spec.Exclusive
	if slices.Contains(rules, HostRule) {
		if len(rules) > 1 || defaultRoom != "" {
			return nil, errors.New("the rule host finds a room for every request; remove the other rules and the default room")
		}
		return &Route{App: app, ServerLogin: serverLogin, Exclusive: exclusive, HostPerRoom: true, FrameAncestors: spec.FrameAncestors}, nil
	}

	if len(rules) == 0 && defaultRoom == "" {
		return nil, errors.New("a route needs a rule for the room, such as path:/{room}, query:room or header:X-Room, or a default room")
	}
	if len(rules) > MaxRules {
		return nil, fmt.Errorf("a route has at most %d rules", MaxRules)
	}
	if _, err := wire.RoomOf(app, defaultRoom); defaultRoom != "" && err != nil {
		return nil, fmt.Errorf("default room: %w", err)
	}

	r := &Route{App: app, ServerLogin: serverLogin, Exclusive: exclusive, texts: rules, defaultRoom: defaultRoom}
	for _, text := range rules {
		if len(text) > MaxRule {
			return nil, fmt.Errorf("a rule has at most %d bytes", MaxRule)
		}
		parsed, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("rule %q: %w", text, err)
		}
		if parsed == queryRule("token") && !serverLogin {
			return nil, fmt.Errorf("rule %q: that parameter carries Trunkline's token; choose another", text)
		}
		r.rules = append(r.rules, parsed)
	}
	return r, nil
}

// Room returns the name of a request's room that the first matching rule finds, or else the default room. ok is false if there is neither.
// Path and query are percent-encoded, and the query has no "?". The function header must ignore the case of its argument.
//
// The caller checks the name with wire.RoomOf. The name is empty, and thus invalid, if the request has a malformed name or several,
// because the app's server might then choose another room than the node.
func (r *Route) Room(path, query string, header func(name string) string) (name string, ok bool) {
	for _, rule := range r.rules {
		if name, ok := rule.find(path, query, header); ok {
			return name, true
		}
	}
	return r.defaultRoom, r.defaultRoom != ""
}

// HasPathRule reports whether any of the route's rules takes the room's name from a request's path.
func (r *Route) HasPathRule() bool {
	return slices.ContainsFunc(r.rules, func(each rule) bool { _, ok := each.(*pathRule); return ok })
}

type rule interface {
	find(path, query string, header func(name string) string) (name string, ok bool)
	// findsOther is called by Guard.Allows, and reports whether a server that follows the rule could find another room than the token's in r.
	findsOther(r *guardedRequest) bool
}

func parseRule(text string) (rule, error) {
	switch kind, arg, _ := strings.Cut(text, ":"); kind {
	case "path":
		return parsePathRule(arg)
	case "query":
		if arg == "" || strings.ContainsFunc(arg, func(c rune) bool { return !isVisible(c) || strings.ContainsRune("?&=#%{}", c) }) {
			return nil, errors.New("give only the parameter's name, as in query:room")
		}
		return queryRule(arg), nil
	case "header":
		if !wire.IsHTTPToken([]byte(arg)) {
			return nil, errors.New("give only the header's name, as in header:X-Room")
		}
		if strings.EqualFold(arg, "Authorization") || strings.EqualFold(arg, "Cookie") {
			return nil, errors.New("that header carries secrets, and the names of rooms are shown and logged; choose another")
		}
		return headerRule(arg), nil
	}
	return nil, errors.New("begin with path:, query: or header:, as in path:/parties/*/{room}, or use the rule host")
}

func isVisible(c rune) bool { return '!' <= c && c <= '~' }

const (
	roomSegment = "{room}"
	anySegment  = "*"
)

// pathRule is a rule that matches the first segments of a path against plain text and "*", and takes the room's name from {room}.
type pathRule struct{ segments []string }

func parsePathRule(pattern string) (rule, error) {
	rest, absolute := strings.CutPrefix(pattern, "/")
	segments := strings.Split(strings.TrimSuffix(rest, "/"), "/")
	if !absolute || strings.Count(pattern, roomSegment) != 1 || !slices.Contains(segments, roomSegment) {
		return nil, errors.New("the path must begin with a slash and have {room} as one whole segment, as in path:/docs/{room}")
	}

	for _, s := range segments {
		isSpecial := func(c rune) bool { return !isVisible(c) || strings.ContainsRune("?#%*{}", c) }
		isDotOrEmpty := s == "" || s == "." || s == ".."
		if !isPlaceholder(s) && (isDotOrEmpty || strings.ContainsFunc(s, isSpecial)) {
			return nil, fmt.Errorf("the segment %q is not {room}, * or plain ASCII text", s)
		}
	}
	return &pathRule{segments}, nil
}

func (p *pathRule) find(path, _ string, _ func(string) string) (name string, ok bool) {
	rest := strings.TrimPrefix(path, "/")
	for _, want := range p.segments {
		var segment string
		if segment, rest, _ = strings.Cut(rest, "/"); segment == "" {
			return "", false
		}
		decoded, _ := url.PathUnescape(segment) // empty after an error
		if want == roomSegment {
			name = decoded
		} else if want != anySegment && want != decoded {
			return "", false
		}
	}
	return name, true
}

// queryRule is a rule that takes the room's name from a query parameter. Its value is that parameter's name.
type queryRule string

func (q queryRule) find(_, query string, _ func(string) string) (name string, ok bool) {
	seen := false
	for pair := range strings.SplitSeq(query, "&") {
		key, value, _ := strings.Cut(pair, "=")
		if key, _ = url.QueryUnescape(key); key != string(q) {
			continue
		}

		decoded, _ := url.QueryUnescape(value) // empty after an error
		if seen && decoded != name {
			return "", true
		}
		name = decoded
		ok = value != ""
		seen = true
	}
	return name, ok
}

// headerRule is a rule that takes the room's name from a request header. Its value is that header's name.
type headerRule string

func (h headerRule) find(_, _ string, header func(string) string) (name string, ok bool) {
	name = header(string(h))
	return name, name != ""
}
