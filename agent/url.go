package agent

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/network/rawurl"
)

const roomPlaceholder = "{room}"

// otherPlaceholder matches text in a URL that looks like a mistaken placeholder: a name in braces or angle brackets, a path segment that
// starts with a colon or a dollar sign, and other spellings of {room}. JSON in a query does not match.
var otherPlaceholder = regexp.MustCompile(`(?i)\{[\w .$-]*\}|<[\w-]+>|/[:$][a-z_]\w*|(?:[{\[$]|=:|%7B)room\w*(?:\]|%7D)?|room\w*\}`)

// parseServerURL parses Config.ServerURL. It returns an error unless that is an HTTP or WebSocket URL with a host, without a login, and
// without {room} in its fragment. An unknown placeholder is an error too, because it would send all rooms to one path.
func parseServerURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || webSocketScheme(u.Scheme) == "" {
		return nil, fmt.Errorf("invalid server URL %.64q: use the form http://localhost:3000 or ws://localhost:3000/rooms/{room}", text)
	}
	if u.User != nil {
		return nil, fmt.Errorf("invalid server URL %.64q: remove the user name and password", u.Redacted())
	}
	if strings.Contains(u.Fragment, roomPlaceholder) {
		return nil, fmt.Errorf("invalid server URL %.64q: the server never receives the text after #; move {room} to the path or the query", text)
	}
	if other := otherPlaceholder.FindString(strings.ReplaceAll(text, roomPlaceholder, "0")); other != "" {
		return nil, fmt.Errorf("invalid server URL %.64q: unknown placeholder %.32q; write {room} for the room's name, or percent-encode literal text",
			text, strings.TrimLeft(strings.Replace(other, "{0}", "{{room}}", 1), "/="))
	}
	return u, nil
}

// webSocketScheme maps http and ws to ws, and https and wss to wss. It returns "" for any other scheme.
func webSocketScheme(scheme string) string {
	switch scheme {
	case "ws", "http":
		return "ws"
	case "wss", "https":
		return "wss"
	}
	return ""
}

// roomURL returns serverURL with the escaped name of a room in place of {room}, and with the scheme ws or wss.
func roomURL(serverURL, room string) (*url.URL, error) {
	escapedRoom := strings.ReplaceAll(url.QueryEscape(room), "+", "%20")
	u, err := url.Parse(strings.ReplaceAll(serverURL, roomPlaceholder, escapedRoom))
	if err == nil {
		u.RawPath = rawurl.EscapedPath(u)
		u.Scheme = webSocketScheme(u.Scheme)
	}
	return u, err
}
