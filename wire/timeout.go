package wire

// ReasonRequestTimeout is the reason in a node's Close of a request that has reached the node's time limit. The code is
// CodeGoingAway, as for a request whose client has left.
const ReasonRequestTimeout = "request timeout"
