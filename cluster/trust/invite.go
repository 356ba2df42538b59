package trust

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// MaxInviteAddrs is the maximum number of addresses in an invite.
const MaxInviteAddrs = 8

const (
	invitePrefix       = "trunkline-invite-"
	inviteVersion      = 2
	inviteHeaderSize   = 1 + 16 + secretSize
	inviteChecksumSize = 4 // bytes
	maxInviteSize      = 4 << 10
)

var errDamagedInvite = errors.New("the invite is incomplete or corrupt; copy the whole output of 'trunkline invite', without quotes or spaces")

// Invite holds what one new node needs to join a cluster: the cluster's name and ID, a secret, and addresses of members. The node proves
// that it knows the invite's secret, and receives the key file.
type Invite struct {
	Cluster   string
	ClusterID [16]byte // distinguishes clusters with the same name
	Secret    Secret
	Addrs     []string // addresses of cluster members, as host:port
}

// IsInvite reports whether text contains the prefix of an invite, "trunkline-invite-". Use ParseInvite to validate it.
func IsInvite(text string) bool { return strings.Contains(text, invitePrefix) }

// Reveal encodes the invite, including its secret, as a string without spaces. The string is "trunkline-invite-" followed by
// these bytes in base64url:
//
//	u8 version | 16 cluster ID | 32 secret | cluster name and addresses, separated by spaces | first 4 bytes of the SHA-256
func (i *Invite) Reveal() string {
	names := i.Cluster + " " + strings.Join(i.Addrs, " ")
	b := slices.Concat([]byte{inviteVersion}, i.ClusterID[:], i.Secret.bytes[:], []byte(names))
	sum := sha256.Sum256(b)
	return invitePrefix + base64.RawURLEncoding.EncodeToString(append(b, sum[:inviteChecksumSize]...))
}

// ParseInvite decodes an invite from the string that Reveal returns. It fails if the string is damaged or has another version. Its errors
// never quote the input.
func ParseInvite(word string) (*Invite, error) {
	text, ok := strings.CutPrefix(word, invitePrefix)
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	isBadSize := len(b) < inviteHeaderSize+inviteChecksumSize || len(word) > maxInviteSize
	if !ok || err != nil || isBadSize {
		return nil, errDamagedInvite
	}

	b, sum := b[:len(b)-inviteChecksumSize], b[len(b)-inviteChecksumSize:]
	if want := sha256.Sum256(b); !bytes.Equal(sum, want[:inviteChecksumSize]) {
		return nil, errDamagedInvite
	}

	if b[0] != inviteVersion {
		return nil, fmt.Errorf("unsupported invite version %d; run the same Trunkline version as the cluster", b[0])
	}
	names := strings.Fields(string(b[inviteHeaderSize:]))
	if len(names) < 2 || len(names) > 1+MaxInviteAddrs || CheckName(names[0]) != nil {
		return nil, errDamagedInvite
	}
	return &Invite{Cluster: names[0], ClusterID: [16]byte(b[1:]), Secret: Secret{[secretSize]byte(b[17:])}, Addrs: names[1:]}, nil
}

// Keys returns a key set that contains only the invite's secret. path is where Keys.InstallKeyFile will save the cluster's
// key file. If path is empty, the keys stay in memory.
func (i *Invite) Keys(path string) *Keys {
	return makeKeys(path, &keyring{name: i.Cluster, secrets: []Secret{i.Secret}, invite: true})
}

// InstallKeyFile parses the cluster's key file, saves it if k has a path, and replaces the invite's secret with the secrets in the file.
// It does nothing if k already has the cluster's secrets.
func (k *Keys) InstallKeyFile(file []byte) error {
	if !k.HasOnlyInvite() {
		return nil
	}
	next, err := parseKeyring(file)
	if err == nil && k.path != "" {
		err = osfile.WritePrivate(k.path, file)
	}
	if err != nil {
		return fmt.Errorf("install the cluster's key file: %w", err)
	}
	k.setKeyring(next)
	return nil
}

// HasOnlyInvite reports whether k still holds an invite's secret instead of the cluster's secrets.
func (k *Keys) HasOnlyInvite() bool { return k.currentKeyring().invite }

// File returns the keys in key file format. The result contains the secrets and must never be logged.
func (k *Keys) File() []byte { return k.currentKeyring().encode() }
