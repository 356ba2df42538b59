package sdk

import (
	"net/http"
	"slices"
	"strings"

	"github.com/trunkline-edge/trunkline/sdk/internal/httpconv"
	"github.com/trunkline-edge/trunkline/wire"
)

// maxBufferedInterim is how many interim (1xx) responses of Handlers.Request may wait for the commit. Further ones are dropped.
const maxBufferedInterim = 8

// responseExtras holds the interim responses and the trailers of a response. The zero value drops them, as a request without
// wire.RequestExtended requires.
type responseExtras struct {
	limit     int      // the size limit of each interim response and of the trailers, or 0 if no more can be sent
	interim   [][]byte // not sent yet
	announced []string // the names in the header Trailer
	trailers  headerLines
}

func (e *responseExtras) isEmpty() bool { return len(e.interim) == 0 && len(e.trailers) == 0 }

// addInterim queues an interim (1xx) response. It drops one that is invalid, too large or too many, since it is only a hint. Status 100 is
// the node's job.
func (e *responseExtras) addInterim(status int, header http.Header) {
	var lines headerLines
	_ = header.WriteSubset(&lines, httpconv.FramingHeaders) // headerLines cannot fail
	head := wire.ResponseHead{Flags: wire.ResponseInterim, Status: uint16(status), Headers: wire.Headers(lines)}
	if head.Check() == nil && responseHeadSize+len(lines) <= e.limit && len(e.interim) < maxBufferedInterim {
		e.interim = append(e.interim, head.Append(nil))
	}
}

func (e *responseExtras) sendInterim(out *exchange) {
	for _, message := range e.interim {
		_ = out.send(message, false) // after an error here, the final response fails too
		out.att.flushOutput(true)
	}
	e.interim = nil
}

// announce stores the names in a handler's header Trailer, and adds that header to the lines of the final head. It does nothing if no
// trailers can be sent.
func (e *responseExtras) announce(header http.Header, lines *headerLines) {
	if e.limit == 0 {
		return
	}
	e.announced = httpconv.AnnouncedTrailers(header)
	if len(e.announced) > 0 {
		lines.add("Trailer", strings.Join(e.announced, ", "))
	}
}

// reserveTrailers reports whether a response's head needs the flag wire.ResponseTrailers. It does if the request allows trailers, and the
// response has some, announces some, or has a body of unknown length. After a result of false, later trailers are dropped.
func (e *responseExtras) reserveTrailers(hasUnknownLength bool) bool {
	if !hasUnknownLength && len(e.announced) == 0 && len(e.trailers) == 0 {
		e.limit = 0
	}
	return e.limit > 0
}

// collectTrailers gathers the trailers from the header of a handler that has returned: the announced names, and those with
// http.TrailerPrefix. It reports whether they are valid and small enough.
func (e *responseExtras) collectTrailers(header http.Header) bool {
	if e.limit == 0 {
		return true
	}
	trailers := http.Header{}
	for key, values := range header {
		name, hasPrefix := strings.CutPrefix(key, http.TrailerPrefix)
		if hasPrefix || slices.Contains(e.announced, name) {
			name = http.CanonicalHeaderKey(name)
			trailers[name] = append(trailers[name], values...)
		}
	}
	_ = trailers.WriteSubset(&e.trailers, httpconv.FramingHeaders) // headerLines cannot fail
	return len(e.trailers) <= e.limit && wire.Headers(e.trailers).Valid()
}

// sendTrailers ends a response whose body has been sent, with an empty message and then the trailers.
func (e *responseExtras) sendTrailers(out *exchange) error {
	defer out.att.flushOutput(true)
	if err := out.send(nil, false); err != nil {
		return err
	}
	return out.send(e.trailers, true)
}
