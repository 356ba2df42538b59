package trust

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
	"github.com/trunkline-edge/trunkline/internal/system/usertext"
)

var (
	// ErrNoKey means that no secret has the given ID.
	ErrNoKey = errors.New("no such secret")
	// ErrPrimaryKey is returned by Keys.Drop for the primary secret.
	ErrPrimaryKey = errors.New("the primary secret cannot be dropped")
	// ErrTooManyKeys means that the key file already has MaxSecrets secrets.
	ErrTooManyKeys = errors.New("too many secrets")
)

// KeyInfo is the public information about a secret: its ID, and whether it is the primary one.
type KeyInfo struct {
	ID      KeyID `json:"id"`
	Primary bool  `json:"primary"`
}

// Keys holds the cluster's name and secrets, and keeps the key file up to date. It is safe for concurrent use.
type Keys struct {
	path     string // path of the key file, or "" for in-memory keys
	updateMu sync.Mutex

	mu      sync.Mutex
	ring    *keyring
	changed chans.Signal
}

func makeKeys(path string, r *keyring) *Keys {
	return &Keys{path: path, ring: r}
}

// NewKeys returns in-memory keys with one random secret. The name must pass CheckName.
func NewKeys(name string) *Keys { return makeKeys("", newKeyring(name)) }

// LoadKeys reads the key file at path. Later changes to the keys are written back to that file.
func LoadKeys(path string) (*Keys, error) {
	r, err := loadKeyring(path)
	if err != nil {
		return nil, err
	}
	return makeKeys(path, r), nil
}

func loadKeyring(path string) (*keyring, error) {
	read := osfile.ReadPrivate // ReadPrivate refuses a symbolic link, which a change of the keys would replace
	if osfile.IsMountedSecret(path) {
		read = osfile.ReadSecret
	}

	data, err := read(path, maxKeyFileSize)
	if err != nil {
		return nil, fmt.Errorf("read key file: %w", err)
	}
	text, err := usertext.Clean(data)
	if err != nil {
		return nil, fmt.Errorf("read key file %s: %w", path, err)
	}
	r, err := parseKeyring([]byte(usertext.Trim(text)))
	if err != nil {
		return nil, fmt.Errorf("invalid key file %s: %w", path, err)
	}
	return r, nil
}

func (k *Keys) currentKeyring() *keyring {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ring
}

// Name returns the name of the cluster that the keys belong to.
func (k *Keys) Name() string { return k.currentKeyring().name }

// List returns the ID of each secret and whether it is the primary one, in file order.
func (k *Keys) List() []KeyInfo {
	r := k.currentKeyring()
	list := make([]KeyInfo, len(r.secrets))
	for i, s := range r.secrets {
		list[i] = KeyInfo{ID: s.ID(), Primary: i == r.primary}
	}
	return list
}

// Secret returns the secret with the given ID and reports whether it exists.
func (k *Keys) Secret(id KeyID) (Secret, bool) {
	r := k.currentKeyring()
	if i := r.index(id); i >= 0 {
		return r.secrets[i], true
	}
	return Secret{}, false
}

// Primary returns the secret used for encryption.
func (k *Keys) Primary() Secret {
	r := k.currentKeyring()
	return r.secrets[r.primary]
}

// Changed returns a channel that is closed when the keys next change. To avoid missing a change, get the channel before
// reading the keys.
func (k *Keys) Changed() <-chan struct{} { return k.changed.Next() }

// GossipKeys derives the AES-256 keys for gossip: the primary secret's key for encryption, and the keys of all secrets for decryption.
func (k *Keys) GossipKeys() (primary []byte, all [][]byte) {
	all = k.derive(labelGossip)
	return all[0], all
}

// TicketKeys derives a key for TLS session tickets from each secret. The first is the primary secret's and encrypts. All keys decrypt.
func (k *Keys) TicketKeys() (all [][32]byte) {
	for _, key := range k.derive(labelTickets) {
		all = append(all, [32]byte(key))
	}
	return all
}

// CookieKeys derives a key for the console's login cookies from each secret. The first is the primary secret's and signs. All keys verify.
func (k *Keys) CookieKeys() [][]byte { return k.derive(labelCookies) }

// QUICKeys derives from the primary secret one key for QUIC address validation tokens, and one for stateless resets.
func (k *Keys) QUICKeys() (token, reset [32]byte) {
	primary := k.Primary()
	return [32]byte(primary.derive(labelQUICToken, 32)), [32]byte(primary.derive(labelQUICReset, 32))
}

// derive derives from each secret a 32-byte key for the purpose that label names, and returns the keys with the primary secret's first.
func (k *Keys) derive(label string) [][]byte {
	r := k.currentKeyring()
	all := [][]byte{r.secrets[r.primary].derive(label, 32)}
	for i, s := range r.secrets {
		if i != r.primary {
			all = append(all, s.derive(label, 32))
		}
	}
	return all
}

// Add adds s to the accepted secrets, saves the key file, and returns the secret's ID. Adding a known secret has no effect. It returns
// ErrTooManyKeys if there are already MaxSecrets secrets.
func (k *Keys) Add(s Secret) (KeyID, error) {
	id := s.ID()
	return id, k.update(func(r *keyring) (*keyring, error) {
		switch {
		case r.index(id) >= 0:
			return r, nil
		case len(r.secrets) == MaxSecrets:
			return nil, fmt.Errorf("add secret %s: %w (limit %d); remove one with 'trunkline key drop'", id, ErrTooManyKeys, MaxSecrets)
		}
		return &keyring{name: r.name, secrets: append(slices.Clone(r.secrets), s), primary: r.primary}, nil
	})
}

// Use makes the secret with the given ID the primary secret and saves the key file. It returns ErrNoKey if there is no such secret.
func (k *Keys) Use(id KeyID) error {
	return k.update(func(r *keyring) (*keyring, error) {
		i := r.index(id)
		switch {
		case i < 0:
			return nil, fmt.Errorf("use secret %.32q: %w", id, ErrNoKey)
		case i == r.primary:
			return r, nil
		}
		return &keyring{name: r.name, secrets: r.secrets, primary: i}, nil
	})
}

// Drop removes a secret and saves the key file. It returns ErrPrimaryKey for the primary secret, and ignores an unknown one.
func (k *Keys) Drop(id KeyID) error {
	return k.update(func(r *keyring) (*keyring, error) {
		i := r.index(id)
		switch {
		case i < 0:
			return r, nil
		case i == r.primary:
			return nil, fmt.Errorf("drop secret %s: %w; select another secret with 'trunkline key use' first", id, ErrPrimaryKey)
		}
		next := &keyring{name: r.name, secrets: slices.Delete(slices.Clone(r.secrets), i, i+1), primary: r.primary}
		if i < r.primary {
			next.primary--
		}
		return next, nil
	})
}

// update replaces the keyring with the result of step and, if that is a change, wakes the waiters on Changed. It writes the key file first,
// so that k never uses an unsaved secret.
func (k *Keys) update(step func(*keyring) (*keyring, error)) error {
	k.updateMu.Lock()
	defer k.updateMu.Unlock()

	old := k.currentKeyring()
	next, err := step(old)
	if err != nil {
		return err
	}
	if err := k.writeFile(old, next); err != nil {
		return err
	}
	if next == old {
		return nil
	}
	k.setKeyring(next)
	return nil
}

func (k *Keys) setKeyring(next *keyring) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ring = next
	k.changed.Broadcast()
}

// writeFile stores next in the key file, if k has one. It skips the write if the file already holds next, as when another node shares the
// file. To preserve manual edits, it fails if the file names another cluster, or has a secret that is in neither old nor next.
func (k *Keys) writeFile(old, next *keyring) error {
	if k.path == "" {
		return nil
	}
	onDisk, err := loadKeyring(k.path)
	if err != nil {
		return err
	}

	text := next.encode()
	if onDisk.name != next.name {
		return fmt.Errorf("key file %s now belongs to cluster %s instead of %s; restore the original file", k.path, onDisk.name, next.name)
	}
	for _, s := range onDisk.secrets {
		if old.index(s.ID()) < 0 && next.index(s.ID()) < 0 {
			return fmt.Errorf("key file %s has a new secret %s; restart the node to load it", k.path, s.ID())
		}
	}
	if string(onDisk.encode()) == string(text) {
		return nil
	}

	err = osfile.WritePrivate(k.path, text)
	if err != nil && osfile.IsMountedSecret(k.path) {
		return fmt.Errorf("%w; copy this mounted secret to the data directory, and start the node with the copy as --key-file", err)
	}
	return err
}

// Format implements fmt.Formatter. It prints only the cluster's name, so that the secrets cannot leak into logs.
func (k *Keys) Format(f fmt.State, _ rune) { fmt.Fprintf(f, "keys of %s", k.Name()) }
