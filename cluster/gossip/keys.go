package gossip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const keySize = 32

// watchKeys installs the configured encryption keys at once and after each change, until ctx ends. If a key is invalid, it logs a warning
// and keeps the previous keys.
func (g *Gossip) watchKeys(ctx context.Context) {
	for {
		changed := g.cfg.KeysChanged()
		if err := g.loadKeys(); err != nil {
			g.log.Warn("gossip: keeping the previous keys", "err", err)
		}
		if !chans.Wait(ctx, changed) {
			return
		}
	}
}

func (g *Gossip) loadKeys() error {
	primary, all := g.cfg.Keys()
	return installKeys(&g.ring, primary, all)
}

// installKeys makes ring hold exactly the key primary, for encryption, and the keys in the list all. It changes nothing if a key has the
// wrong size. It adds the new keys before it removes the old keys, so that decryption keeps working during the change.
func installKeys(ring *memberlist.Keyring, primary []byte, all [][]byte) (err error) {
	wanted := append([][]byte{primary}, all...)
	for _, key := range wanted {
		if len(key) != keySize {
			return fmt.Errorf("invalid gossip key: got %d bytes, want %d", len(key), keySize)
		}
	}

	for _, key := range wanted {
		err = errors.Join(err, ring.AddKey(bytes.Clone(key)))
	}
	err = errors.Join(err, ring.UseKey(primary))

	for _, key := range slices.Clone(ring.GetKeys()) {
		if !containsKey(wanted, key) {
			err = errors.Join(err, removeKey(ring, key))
		}
	}
	return err
}

// removeKey removes a secondary key. Keyring.RemoveKey shifts the following keys in place, which races with readers of the
// slice. To avoid the shift, removeKey first moves all other keys to the front with UseKey, which copies the slice.
func removeKey(ring *memberlist.Keyring, key []byte) (err error) {
	if keys := ring.GetKeys(); !bytes.Equal(keys[len(keys)-1], key) {
		for _, other := range slices.Backward(keys) {
			if !bytes.Equal(other, key) {
				err = errors.Join(err, ring.UseKey(other))
			}
		}
	}
	return errors.Join(err, ring.RemoveKey(key))
}

func containsKey(keys [][]byte, key []byte) bool {
	return slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) })
}
