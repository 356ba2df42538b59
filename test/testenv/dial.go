package testenv

import (
	"net"
	"net/http"
	"time"

	"github.com/trunkline-edge/trunkline/internal/fake/fakenet"
)

// The standard library's defaults get the same guard as the product's dialers, so that a test in fake time that sends a real HTTP
// request or DNS query fails. This must happen before tests start, because they read these variables concurrently.
func init() {
	http.DefaultTransport.(*http.Transport).DialContext = fakenet.Dialer(30 * time.Second).DialContext
	net.DefaultResolver.Dial = fakenet.Dialer(0).DialContext
}
