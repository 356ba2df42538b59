package sdk

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/trunkline-edge/trunkline/internal/system/usertext"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	secretWasCleaned = "ignoring white space, a line break, a byte order mark (BOM) or UTF-16 in the secret; " +
		"trim the secret, or set ExactSecret if the app was created with these bytes"
	secretWasKept = "using the app whose secret includes white space, a line break, a byte order mark (BOM) or UTF-16; " +
		"to keep this app, pass exactly those bytes and set ExactSecret, also where you issue tokens"
)

// warnSecretWasCleaned logs that white space or the like in a secret is ignored. It does so once, because a server issues many tokens.
var warnSecretWasCleaned = sync.OnceFunc(func() { slog.Warn(secretWasCleaned) })

// attachedReadings maps a configured secret to its variant (see secretReadings) with which a backend of this process last attached.
// IssueToken contacts no node, so it uses this map to sign for that backend's app.
var attachedReadings sync.Map

// cleanText decodes and trims a secret's text as the command line does for a file. It returns undecodable text unchanged.
func cleanText(text string) string {
	clean, err := usertext.Clean([]byte(text))
	if err != nil {
		return text
	}
	return usertext.Trim(clean)
}

// secretReadings lists the secrets that a configured text may stand for, such as the text with and without white space. The likeliest
// comes first. The other readings can belong to an app that exists already. sdk/js/backend/secret.js has the same rules.
type secretReadings []Secret

// readSecret returns the readings of a configured secret, such as its text with and without white space, the likeliest first. If exact is
// set, a text that is not empty is its own only reading. Otherwise a blank text has none.
func readSecret(secret Secret, exact bool) (readings secretReadings) {
	raw := string(secret)
	clean := cleanText(raw)
	trimmed := strings.TrimSpace(raw)
	texts := []string{clean, raw, trimmed, string([]rune(trimmed))} // JSON replaces invalid bytes on their way to the admin API

	switch {
	case exact && raw != "":
		return secretReadings{secret}
	case clean == "":
		return nil
	case !utf8.ValidString(clean): // random bytes resemble white space only by chance
		texts[0], texts[1] = texts[1], texts[0]
	}

	for _, text := range texts {
		if !slices.Contains(readings, Secret(text)) {
			readings = append(readings, Secret(text))
		}
	}
	return readings
}

// secretSearch tries the readings of a backend's secret in successive registrations, until a node accepts one. The likeliest comes last,
// so that an app that exists under an unlikely reading stays in use.
type secretSearch struct {
	text Secret         // as configured
	left secretReadings // the likeliest reading is the last one, and the only one that may create an app
	done bool           // a node has accepted the one reading that is left
}

func newSecretSearch(text Secret, readings secretReadings) secretSearch {
	return secretSearch{text: text, left: slices.Concat(readings[1:], readings[:1])}
}

// apply puts the reading of the secret that is being tried into a registration. Only the last reading may create an app.
func (s *secretSearch) apply(reg *tunnel.Registration) {
	reg.Secret = s.left[0]
	reg.ExistingApp = len(s.left) > 1
}

// advance moves to the secret's next reading if the node knows no app for the current one, and reports whether it did so.
func (s *secretSearch) advance(err error) bool {
	if code, ok := errors.AsType[*tunnel.CodeError](err); !ok || code.Code != wire.CodeUnknownApp || len(s.left) == 1 {
		return false
	}
	s.left = s.left[1:]
	return true
}

// settle ends the search with the reading of the secret that a node has accepted, because the backend's rooms belong to its app. If that
// reading is an unlikely one or differs from the configured text, settle logs a warning and records it for IssueToken.
func (s *secretSearch) settle(log *slog.Logger) {
	if s.done {
		return
	}
	switch {
	case len(s.left) > 1:
		log.Warn(secretWasKept)
		attachedReadings.Store(s.text, s.left[0])
	case s.left[0] != s.text:
		log.Warn(secretWasCleaned)
		attachedReadings.Store(s.text, s.left[0])
	}
	s.left = s.left[:1]
	s.done = true
}
