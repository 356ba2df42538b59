package placement

import (
	"slices"
)

// This file reads the snapshots and log entries of format 1, which an early release (06d001e9) wrote. It rewrites their bytes for the
// current decoders. Format 1 has no public keys of secrets, so those keys are zero until a FillKey stores them.

// format1 is the value of the version byte in the snapshots and log entries of that oldest format.
const format1 = 1

// upgradeFormat1Section converts a snapshot section of format 1 to the tag and payload that it has in the format oldestVersion. Only the
// last section gets another tag, and only the apps are encoded anew, with a zero public key for each secret.
func upgradeFormat1Section(tag byte, payload []byte) (byte, []byte) {
	switch {
	case tag >= sectionRecords: // format 1 has no section of records, so its last section uses that section's tag
		return tag + 1, payload
	case tag != sectionApps:
		return tag, payload
	}

	out := appendTo(nil)
	for in := (codec{b: payload}); len(in.b) > 0; {
		var a snapshotApp
		in.app(&a.id).bool(&a.listed).bool(&a.deleting).u64(&a.version).format1Secrets(&a.secrets)
		in.settings(&a.settings).bytes(&a.lastLogin, MaxLogin).u64(&a.idleSince)
		if in.failed {
			return tag, []byte{0} // a truncated app, which the decoder rejects
		}
		if !a.listed && !a.deleting {
			a.secrets = []Secret{{Hash: a.id}} // format 1 omits the one secret of an unlisted app
		}
		a.layout(out, 1)
	}
	return tag, out.b
}

// format1Secrets reads a list of secrets in format 1, or writes it in the current format.
func (c *codec) format1Secrets(v *[]Secret) *codec {
	if c.writing {
		return c.secrets(v)
	}
	var n uint8
	for c.u8(&n, MaxSecrets); n > 0; n-- {
		var s Secret
		c.array(s.Hash[:])
		*v = append(*v, s)
	}
	return c
}

// ApplyFormat1 decodes a log entry of format 1 and applies its commands as Apply does, but returns no results.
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

func (g *format1Register) layout(c *codec) {
	if !c.writing { // writing yields the current format
		c.b = slices.Concat(c.next(len(g.App)), make([]byte, len(g.Key)), c.next(len(c.b)))
	}
	g.Register.layout(c)
}

type format1SetApp struct{ SetApp }

func (s *format1SetApp) layout(c *codec) {
	c.app(&s.App).u64(&s.Expect).format1Secrets(&s.Secrets).settings(&s.Settings)
}

// format1BindNode is the BindNode of format 1, which never replaces a pinned key.
type format1BindNode struct{ BindNode }

func (b *format1BindNode) apply(c *tableState, index uint64) Result {
	if _, outcome := c.checkNodeKey(b.NodeID, b.Key); outcome == Denied {
		return Result{Outcome: Denied}
	}
	return b.BindNode.apply(c, index)
}
