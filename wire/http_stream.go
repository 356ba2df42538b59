package wire

// FeatureProxy states that a backend passes requests on to another server, as the agent does. Only such a backend gets requests
// with RequestStreamed. Only the two ends of a tunnel add it to OurHello.
const FeatureProxy Features = 1 << 19

// CodeNoProxy tells the client's node that a request with RequestStreamed has not been opened, because the room's backend or
// its node lacks FeatureProxy. No WebSocket close frame carries it.
const CodeNoProxy Code = 996

// RequestWindow is the cost of a streamed body's unacknowledged messages at which the client's node waits for an Ack. A message
// costs its size and RequestMessageCost.
const (
	RequestWindow      = 512 << 10
	RequestMessageCost = 64
)

// MaxWindow is the size to which the sender may enlarge RequestWindow, and also ResponseWindow if the request has
// RequestExtended and the tunnel FeatureProxy or FeatureWindows. A message of the response then costs RequestMessageCost too.
const MaxWindow = 3 << 20

// Each message of a streamed request body begins with one of these bytes, and has at most MaxFragment bytes.
const (
	BodyPart byte = iota // the rest of the message continues the body, and may be empty
	BodyEnd              // the body is complete, and the rest of the message has its trailers as Headers
)
