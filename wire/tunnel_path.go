package wire

// A backend can open its tunnel as a WebSocket on a node's client port. Its binary frames then carry the tunnel's byte stream.
const (
	// TunnelPath is the path of such a WebSocket. Its two segments keep it apart from the IDs of apps and rooms.
	TunnelPath = "/tunnel/v1"
	// TunnelSubprotocol is the subprotocol that the backend offers and the node chooses.
	TunnelSubprotocol = "trunkline.tunnel.v1"
)
