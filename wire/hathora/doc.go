// Package hathora encodes and decodes the protocols of the retired Hathora Coordinator. They cover backends (port 7147) and
// clients (WebSocket revisions A to E, and TCP port 7148). The package does no I/O and starts no goroutines.
//
// # Encoding
//
// Fields use the encoding of the npm package bin-serde. Integers are big-endian.
//
//	UVarint   base 128, MOST significant group first, high bit = another byte follows: 300 = 82 2c.
//	          This is not the varint of encoding/binary.
//	String    UVarint length, then UTF-8 bytes. They are not validated, because bin-serde can write unpaired surrogates.
//	Buffer    bytes up to the end of the frame, without a length
//
// # Backends on port 7147
//
// Hathora calls a backend a "store", and a room a "state". The backend sends one undelimited JSON object of at most
// MaxRegistration bytes, and gets no response. Frames follow, and may also precede the JSON. Both directions use this
// format:
//
//	 0       4      5                                frame               u64     String  Buffer
//	┌───────┬──────┬──────────────────────┐          0 NEW_STATE         state   user    data      to the store
//	│ u32   │ type │ body                 │          1 SUBSCRIBE_USER    state   user
//	└───────┴──────┴──────────────────────┘          2 UNSUBSCRIBE_USER  state   user
//	  length of type and body, below 16 MiB:         3 MESSAGE           state   user    data
//	  the first byte of a frame is 0x00              4 CONNECTED                 app
//	                                                 0 SEND_MESSAGE      state   user    data      from the store
//	                                                 1 CLOSE_CONNECTION  state   user
//	                                                 2 PING
//
// NEW_STATE is the first frame of a newly created state. SUBSCRIBE_USER announces a user's first connection, and
// UNSUBSCRIBE_USER announces that the user's last connection has closed. Only server-sdk 0.5.0 understands CONNECTED, and
// older versions crash on it. The store sends CLOSE_CONNECTION for an unknown state or to disconnect a user. It sends PING
// every 10 s and expects no response, which the SDKs would parse as a frame. The node sends CONNECTED only after
// 'trunkline apps set --greeting'.
//
// In the registration, appId, storeId and storeRegion are optional. Without a storeId, the backend's name lasts for one
// connection. The node skips the frames that precede the registration.
//
// # WebSocket clients
//
// The path and the handshake depend on the protocol revision:
//
//	A  /{appID}          The token as text, then the room ID as text (join) or binary data (create).
//	B  /{appID}          Binary: 00 String(token) to create a room, or 01 String(token) u64(room ID) to join one.
//	C  /{appID}          Binary: 00 String(token) u64(room ID).
//	D  /connect/{appID}  JSON with "stateId" (the room ID in base 36) and "token".
//	E  /{state}?token=   No handshake message.
//
// In revisions A and B, the server replies to a create request with the room ID as text. In revision D, it replies with an
// empty binary message. Other handshakes get no reply. Afterwards, each binary WebSocket message carries one application
// message. A client may send before the server's reply. A room ID as text may have any case and leading zeros. An empty,
// overflowing or malformed one gets the close code 4003.
//
// # TCP clients on port 7148
//
// The client's handshake is `String(token) String(appID) u64 state`, without a length prefix. The client then sends frames
// of the form `u32 length, u8 kind, body`, where kind is 0 for data and 1 for a pong. The server first sends the bytes from
// [FirstChunk], and then frames of the form `u32 length, payload`. The token has at least 32 bytes. Hathora's SDK treats its
// first chunk specially, so the node sends a first message raw if it starts with a zero byte. Otherwise the node sends one zero
// byte, pauses briefly, and sends the first frame.
//
// # Invalid input
//
// The decoder rejects frames of 16 MiB or more, UVarints above 42 bits or 8 bytes, truncated strings and trailing bytes. It
// also rejects plain-text registrations, tokens above 8 KiB, and JSON that has invalid UTF-8 or is nested more than 32
// levels deep. Memory use is proportional to the input.
package hathora
