// Package deflate has the parts of permessage-deflate (RFC 7692) that the node and the agent use. No connection owns a compressor
// or a decompressor: each call borrows one from a pool. The package starts no goroutines, apart from the timer of a Cache.
package deflate

import (
	"github.com/gobwas/httphead"
	"github.com/gobwas/ws/wsflate"
)

// Header is the name of the HTTP header in which client and server negotiate permessage-deflate.
const Header = "Sec-WebSocket-Extensions"

// Offer is the value of Header with which a client offers permessage-deflate, in two variants. The first, which it prefers, asks that the
// server's messages do not refer to earlier ones. The second is what browsers send.
const Offer = "permessage-deflate; server_no_context_takeover; client_max_window_bits, permessage-deflate; client_max_window_bits"

// Accept returns the server's answer to a client's offers, as a value of Header, or "" to decline. The answer makes all messages
// independent of each other. An offer that limits the server's window is declined, because all clients get the same compressed bytes.
func Accept(offers string) string {
	const answer = "permessage-deflate; server_no_context_takeover; client_no_context_takeover"
	options, wellFormed := httphead.ParseOptions([]byte(offers), nil)
	if !wellFormed {
		return ""
	}

	for _, option := range options {
		switch p, ok := parse(option); {
		case !ok:
		case !p.ServerMaxWindowBits.Defined():
			return answer
		case p.ServerMaxWindowBits.Bytes() == wsflate.MaxLZ77WindowSize:
			return answer + "; server_max_window_bits=15"
		}
	}
	return ""
}

// ParseAnswer returns the Inflater for a server's answer to Offer, which keeps a window unless the answer has server_no_context_takeover.
// It returns nil unless the answer is exactly one valid permessage-deflate option.
func ParseAnswer(answer string) *Inflater {
	options, wellFormed := httphead.ParseOptions([]byte(answer), nil)
	if !wellFormed || len(options) != 1 {
		return nil
	}
	p, ok := parse(options[0])
	if !ok {
		return nil
	}
	return &Inflater{keepsWindow: !p.ServerNoContextTakeover}
}

func parse(option httphead.Option) (p wsflate.Parameters, ok bool) {
	err := p.Parse(option)
	return p, err == nil && string(option.Name) == wsflate.ExtensionName
}
