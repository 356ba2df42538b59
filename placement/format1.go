package placement

import (
	"slices"
)

// This file reads the snapshots and log entries of format 1, which the release 06d001e9 wrote. It rewrites their bytes for the
// current decoders. Format 1 has no public keys of secrets, so those keys are zero until a FillKey stores them.

// format1 is the version byte of both snapshots and entries.
const format1 = 1

// upgradeFormat1Section returns the tag and payload that a snapshot section has in the format oldestVersion.
func upgradeFormat1Section(tag byte, payload []byte) (byte, []byte) {
	switch {
	case tag >= sectionRecords: // format 1 has no records, so its last section has their tag
		return tag + 1, payload
	case tag != sectionApps:
		return tag, payload
	}
	var out []byte
	for in := (reader{b: payload}); len(in.b) > 0; {
		id, listed, deleting, version, secrets := in.app(), in.bool(), in.bool(), in.u64(), in.format1Secrets()
		settings, lastLogin, idleSince := in.settings(), in.bytes(MaxLogin), in.u64()
		if in.failed {
			return tag, []byte{0} // a truncated app, which the decoder rejects
		}
		if !listed && !deleting {
			secrets = []Secret{{Hash: id}} // format 1 omits the one secret of an unlisted app
		}
		out = appendU64(appendBool(appendBool(append(out, id[:]...), listed), deleting), version)
		out = appendU64(appendText(appendSettings(appendSecrets(out, secrets), &settings), lastLogin), idleSince)
	}
	return tag, out
}

func (r *reader) format1Secrets() (secrets []Secret) {
	for range r.u8AtMost(MaxSecrets) {
		secrets = append(secrets, Secret{Hash: r.hash()})
	}
	return secrets
}

// ApplyFormat1 is like Apply for an entry of format 1.
func (t *Table) ApplyFormat1(index uint64, entry []byte) error {
	_, err := t.decodeAndApply(index, entry, nil, func(entry []byte) ([]Command, error) {
		return decodeEntry(entry, format1, newFormat1Command)
	})
	return err
}

func newFormat1Command(k Kind) Command {
	switch k {
	case KindRegister:
		return new(format1Register)
	case KindSetApp:
		return new(format1SetApp)
	case KindBindNode:
		return new(format1BindNode)
	}
	return newCommand(k)
}

type format1Register struct{ Register }

func (g *format1Register) decode(r *reader) {
	var key [32]byte
	r.b = slices.Concat(r.next(len(g.App)), key[:], r.next(len(r.b)))
	g.Register.decode(r)
}

type format1SetApp struct{ SetApp }

func (s *format1SetApp) decode(r *reader) {
	s.App, s.Expect, s.Secrets, s.Settings = r.app(), r.u64(), r.format1Secrets(), r.settings()
}

// format1BindNode never replaces a pinned key.
type format1BindNode struct{ BindNode }

func (b *format1BindNode) apply(c *tableState, index uint64) Result {
	if _, outcome := c.checkNodeKey(b.NodeID, b.Key); outcome == Denied {
		return Result{Outcome: Denied}
	}
	return b.BindNode.apply(c, index)
}
