package sdk

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/internal/usertext"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const secretWasCleaned = "ignoring white space, a line break, a byte order mark (BOM) or UTF-16 in the secret; " +
	"trim the secret, or set ExactSecret if the app was created with these bytes"

// warnSecretWasCleaned warns once per process, because a server issues many tokens.
var warnSecretWasCleaned = sync.OnceFunc(func() { slog.Warn(secretWasCleaned) })

// cleanText returns the text of a file as the command line reads it. It returns undecodable text unchanged.
func cleanText(text string) string {
	clean, err := usertext.Clean([]byte(text))
	if err != nil {
		return text
	}
	return usertext.Trim(clean)
}

// secretReadings lists the secrets that a text may stand for, the likeliest first. The others can belong to an app that exists
// already. sdk/js/backend/secret.js has the same rules.
type secretReadings []Secret

// readSecret returns no readings for a blank text.
func readSecret(secret Secret, exact bool) (readings secretReadings) {
	raw := string(secret)
	clean, trimmed := cleanText(raw), strings.TrimSpace(raw)
	texts := []string{clean, raw, trimmed, string([]rune(trimmed))} // JSON replaces invalid bytes on their way to the admin API
	switch {
	case exact && raw != "":
		return secretReadings{secret}
	case clean == "":
		return nil
	case !utf8.ValidString(clean): // random bytes resemble white space only by chance
		texts[0], texts[1] = raw, clean
	}
	for _, text := range texts {
		if !slices.Contains(readings, Secret(text)) {
			readings = append(readings, Secret(text))
		}
	}
	return readings
}

// forApp returns the reading from which an app's ID is derived. If there is none, it returns the first one and false.
func (s secretReadings) forApp(app wire.AppID) (Secret, bool) {
	for _, secret := range s {
		if wire.AppIDOf(string(secret)) == app {
			return secret, true
		}
	}
	return s[0], false
}

// advance drops the first reading if a node has rejected it, and reports whether another one is left to try. After a node has
// accepted a reading, it is the only one, because the backend's rooms belong to its app.
func (s *secretReadings) advance(attached bool, err error) bool {
	if attached {
		*s = (*s)[:1]
	}
	if code, ok := errors.AsType[*tunnel.CodeError](err); !ok || code.Code != wire.CodeUnknownApp || len(*s) == 1 {
		return false
	}
	*s = (*s)[1:]
	return true
}
