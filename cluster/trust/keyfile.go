package trust

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	keyFileMagic   = "trunkline-key"
	keyFileVersion = "1"
	primaryMark    = "primary"
	maxKeyFileSize = 4 << 10 // bytes
)

// Limits of a key file.
const (
	MaxName    = 128 // maximum length of a cluster name in bytes
	MaxSecrets = 8
)

// keyring is the immutable content of a key file: the cluster's name, its secrets, and which of them is primary.
type keyring struct {
	name    string
	secrets []Secret // unique, in file order
	primary int      // index into secrets
	invite  bool     // secrets holds only an invite's secret
}

// Generate returns the text of a key file for the named cluster, with one random secret. It fails unless the name passes CheckName.
func Generate(name string) ([]byte, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	return newKeyring(name).encode(), nil
}

// CheckName returns an error unless name consists of 1 to MaxName letters, digits, '-', '_' or '.'.
func CheckName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("invalid cluster name %.40q: must be 1 to %d bytes long, got %d", name, MaxName, len(name))
	}
	for _, c := range []byte(name) {
		plain := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.'
		if !plain {
			return fmt.Errorf("invalid cluster name %q: use only letters, digits, '-', '_' and '.'", name)
		}
	}
	return nil
}

func newKeyring(name string) *keyring { return &keyring{name: name, secrets: []Secret{NewSecret()}} }

// encode returns r in the key file format. The encoding is deterministic, so callers can compare the results.
func (r *keyring) encode() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s %s %s\n", keyFileMagic, keyFileVersion, r.name)
	for i, s := range r.secrets {
		b.WriteString(s.Reveal())
		if i == r.primary {
			b.WriteString(" " + primaryMark)
		}
		b.WriteByte('\n')
	}
	return b.Bytes()
}

// parseKeyring parses the text of a key file. It fails unless the header is valid and there are up to MaxSecrets distinct secrets, of which
// exactly one is primary. Its errors never quote a line that may hold a secret.
func parseKeyring(text []byte) (*keyring, error) {
	if len(text) > maxKeyFileSize {
		return nil, fmt.Errorf("file has more than %d bytes; check that it is a key file from 'trunkline keygen'", maxKeyFileSize)
	}

	lines := strings.Split(string(text), "\n")
	head := strings.Fields(lines[0])
	switch {
	case len(head) == 0 || head[0] != keyFileMagic:
		return nil, fmt.Errorf("first line is not %q; create a key file with 'trunkline keygen'", keyFileMagic+" "+keyFileVersion+" <cluster-name>")
	case len(head) != 3:
		return nil, fmt.Errorf("first line has %d words, want 3: %s <version> <cluster-name>", len(head), keyFileMagic)
	case head[1] != keyFileVersion:
		return nil, fmt.Errorf("unsupported version %.20q, want %s; run the Trunkline version that wrote the file", head[1], keyFileVersion)
	}
	if err := CheckName(head[2]); err != nil {
		return nil, err
	}

	r := &keyring{name: head[2], primary: -1}
	for i, line := range lines[1:] {
		if err := r.parseLine(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+2, err)
		}
	}
	switch {
	case len(r.secrets) == 0:
		return nil, fmt.Errorf("file has no secret; create a key file with 'trunkline keygen %s'", r.name)
	case r.primary < 0:
		return nil, fmt.Errorf("no secret is marked %q; add that word after the secret that the cluster encrypts with", primaryMark)
	}
	return r, nil
}

// ParseOneKey returns the secret in the text of a key file with exactly one secret, or in the single line `SECRET primary`. It requires the
// word "primary", because a bare secret could be an app's secret pasted by mistake.
func ParseOneKey(text string) (Secret, error) {
	if !strings.HasPrefix(text, keyFileMagic) {
		text = keyFileMagic + " " + keyFileVersion + " any\n" + text
	}
	r, err := parseKeyring([]byte(text))
	if err != nil || len(r.secrets) != 1 {
		return Secret{}, errors.New("key file must contain exactly one secret, marked primary; create one with 'trunkline keygen -o FILE'")
	}
	return r.secrets[0], nil
}

func (r *keyring) parseLine(line string) error {
	words := strings.Fields(line)
	if len(words) == 0 {
		return nil
	}
	s, err := ParseSecret(words[0])
	if err != nil {
		return err
	}

	marked := len(words) == 2 && words[1] == primaryMark
	switch {
	case len(words) > 1 && !marked:
		return fmt.Errorf("unexpected text after secret; remove it (only %q is allowed)", primaryMark)
	case r.index(s.ID()) >= 0:
		return fmt.Errorf("secret %s appears twice; remove this line", s.ID())
	case len(r.secrets) == MaxSecrets:
		return fmt.Errorf("file has more than %d secrets; remove the unused ones", MaxSecrets)
	case marked && r.primary >= 0:
		return fmt.Errorf("two secrets are marked %q; mark only the secret that the cluster encrypts with", primaryMark)
	case marked:
		r.primary = len(r.secrets)
	}
	r.secrets = append(r.secrets, s)
	return nil
}

func (r *keyring) index(id KeyID) int {
	return slices.IndexFunc(r.secrets, func(s Secret) bool { return s.ID() == id })
}
