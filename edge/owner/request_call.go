package owner

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/internal/protocol/crashes"
	"github.com/trunkline-edge/trunkline/wire"
)

// requestCall returns the identity under which crashes are blamed on a request. Its endpoint is the user, HTTP method, path and room method.
// Its arguments are the query and the Idempotency-Key, because the body has not arrived when the node clears a request.
func requestCall(user string, head *wire.RequestHead) crashes.Call {
	path, query, _ := strings.Cut(string(head.Target), "?")
	caller := entrance.CallerKey(user, head.Flags&wire.RequestServer != 0)
	endpoint := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", caller, head.Method, path, roomMethodIn(query)))
	args := sha256.Sum256(fmt.Appendf(nil, "%q %q", query, head.Headers.Get("Idempotency-Key")))
	return crashes.Call{Handler: wire.HandlerRequest, Source: [16]byte(endpoint[:]), Index: max(binary.BigEndian.Uint64(args[:]), 1)}
}

// roomMethodIn returns the typed room's method that the query of an ask, a server call or an inspector's call names, or "".
func roomMethodIn(query string) string {
	values, _ := url.ParseQuery(query) // skips malformed pairs
	var ask [1]string
	if json.Unmarshal([]byte(values.Get("ask")), &ask) == nil {
		return ask[0]
	}
	return values.Get("method")
}
