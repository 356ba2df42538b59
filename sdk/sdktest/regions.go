package sdktest

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"io"
	"sync"

	"github.com/trunkline-edge/trunkline/wire"
)

// playerRegions holds the regions that a test has given to its players. All tests share one node, so the kit rewrites that node's Open
// frames. It is safe for concurrent use, and its zero value is empty.
type playerRegions struct {
	byVersion sync.Map // a player with a region sends a random version, by which its frames are recognized
}

// add returns the ClientConfig.Version of a new player in the given region, or "" if that is empty.
func (p *playerRegions) add(region string) (version string) {
	if region != "" {
		version = rand.Text()
		p.byVersion.Store(version, region)
	}
	return version
}

// copyTunnel copies the node's side of one tunnel until it fails, and replaces the regions of the players.
func (p *playerRegions) copyTunnel(to io.Writer, node io.Reader) error {
	from := bufio.NewReaderSize(node, wire.MaxFrame)
	if _, err := io.CopyN(to, from, int64(wire.HelloSize)); err != nil {
		return err
	}

	for {
		length, err := from.Peek(4)
		if err != nil {
			return err
		}
		frame := make([]byte, 4+binary.BigEndian.Uint32(length))
		if _, err := io.ReadFull(from, frame); err != nil {
			return err
		}
		if _, err := to.Write(p.rewrite(frame)); err != nil {
			return err
		}
	}
}

func (p *playerRegions) rewrite(frame []byte) []byte {
	var f wire.Frame
	var body wire.JoinBody
	if _, err := f.DecodeFirst(frame); err != nil || f.Type != wire.Open || body.Decode(f.Payload) != nil {
		return frame
	}
	region, isKnown := p.byVersion.Load(string(body.Version))
	if !isKnown {
		return frame
	}

	body.Version, body.Region = nil, []byte(region.(string))
	f.Payload = body.Append(nil)
	return wire.AppendFrame(nil, &f)
}
