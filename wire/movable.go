package wire

// Movable is a size in the heartbeats between a client and its node. In a client's Heartbeat, it asks whether the session could
// continue at another node without loss. The HeartbeatAck has the same size if so, and 0 otherwise.
//
// A node says yes once the backend has stated its count on this connection's channel, and any Gap that follows from that count is
// ahead of the answer. On a second connection, a yes without a Gap therefore means that the client can close the first one.
const Movable uint32 = 1
