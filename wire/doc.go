// Package wire encodes and decodes the IDs, close codes and frames of the native protocol. Tunnels, SDK clients and links
// between nodes use this protocol.
//
// The package does no I/O, starts no goroutines and allocates nothing per frame. It rejects invalid input before it
// allocates memory for it.
//
// # A native connection
//
// The dialer sends a hello. A backend then sends Register and its Hold frames, and a client sends Connect. The node responds
// with a hello and with Registered or Connected. To reject the connection, it sends Close with a reason. Numbers are
// big-endian.
//
//	 0      1      2      3      4      5      6                           10
//	┌──────┬──────┬──────┬──────┬──────┬──────┬──────────────────────────┐
//	│ 'T'  │ 'R'  │ 'K'  │ '1'  │ min  │ max  │ features u32             │   hello
//	└──────┴──────┴──────┴──────┴──────┴──────┴──────────────────────────┘
//	 0                           4      5      6
//	┌───────────────────────────┬──────┬──────┬──────────────────────────┐
//	│ length u32: all that      │ type │flags │ fields of the type       │   frame
//	│ follows, 2 to MaxFrame-4  │      │      │                          │
//	└───────────────────────────┴──────┴──────┴──────────────────────────┘
//
// A native WebSocket (subprotocol trunkline.v1) carries the same bytes. Each binary message holds one or more whole frames.
// The first message starts with the hello.
//
// # Frames
//
// C is a client, B is a backend, and E is the client's node. O is the owner node, which holds B's tunnel. E and O may be the
// same node. "payload" and "reason" extend to the end of the frame, up to MaxFragment and MaxReason bytes. "user" is a u16
// length and up to MaxUser bytes.
//
//	 1 Open           │ channel u32 │ seq u64 │ room u64 │ epoch u64 │ gen u32 │ node u64 │ conn u64 │ client 16 │ user │
//	                  │ JoinBody │
//	                  E to O to B: a session begins (flag Resumed: resumes) on this channel; everything later names the
//	                  channel. node and conn are its ConnID. seq is the number of the next reliable message.
//	 2 Data           │ channel u32 │ seq u64 │ payload
//	                  any direction: one message, or with More a first fragment:
//	                  │ channel u32 │ seq u64 │ size u32 │ payload
//	                  With Unreliable, seq is a number of its own, see "Unreliable messages".
//	 3 Close          │ channel u32 │ seq u64 │ code u16 │ reason
//	                  any direction: its sender sends no more on this channel; its last number. The other end
//	                  answers with its own, and then the channel's number is free. Channel 0, on a tunnel or instead
//	                  of Registered or Connected: the connection ends.
//	 4 Ack            │ channel u32 │ seq u64 │
//	                  B to O to E to C: everything up to seq has been handled. C to E: the same; not used yet.
//	 5 Repeat         │ channel u32 │ seq u64 │
//	                  to the sender of messages: continue with number seq, because those from there on did not arrive.
//	 6 Stale          │ channel u32 │ index u64 │
//	                  O to E: the epoch or gen of the Open is older than O's table, which is at index. Not used yet.
//	 7 Behind         │ channel u32 │ index u64 │
//	                  O to E: the Open is newer than O's table. Stale or Accept follows at that index. Not used yet.
//	 8 Accept         │ channel u32 │
//	                  B to O to E: the session has joined; broadcasts reach it from here on.
//	 9 Credit         │ room u64 │ size u32 │
//	                  a receiver on a tunnel or link: size more bytes of payload (of Data, Broadcast and NewRoom
//	                  frames) of this room may come, beyond the credit in the handshake. Unreliable frames need none.
//	10 Broadcast      │ seq u64 │ room u64 │ epoch u64 │ payload                         everyone joined
//	                  │ channel u32 │ seq u64 │ room u64 │ epoch u64 │ payload           Except: all but channel
//	                  │ seq u64 │ room u64 │ epoch u64 │ user │ payload                  ToUser: the user's sessions
//	                  B to O to E. With More and without Cont, size u32 stands after epoch.
//	11 NewRoom       │ seq u64 │ room u64 │ epoch u64 │ [size u32] │ user │ payload
//	                  O to B: a client created the room with this payload. Answered by RoomAccept or RoomRefuse.
//	12 RoomAccept    │ room u64 │ epoch u64 │
//	                  B to O: the backend has the room.
//	13 RoomRefuse    │ room u64 │ epoch u64 │ code u16 │ reason
//	                  B to O: the backend rejects the room, and O tries another one.
//	14 RoomRelease   │ room u64 │ epoch u64 │
//	                  B to O: the room has ended, or is stored and no longer in memory. Answered by RoomReleased.
//	15 RoomReleased  │ room u64 │ epoch u64 │
//	                  O to B: the room is released. The next client that asks for it may get another backend.
//	16 NotOwner       │ room u64 │ epoch u64 │
//	                  O to B: another backend has the room now; drop it without storing it.
//	17 Heartbeat      │ seq u64 │ index u64 │ size u32 │
//	                  either end, on a tunnel every RegisteredBody.HeartbeatMs; from B with its load: index sessions,
//	                  size permille of its capacity. From E to C each second while E does not read C.
//	18 HeartbeatAck   │ seq u64 │ size u32 │
//	                  the answer, with the same seq: it measures the round trip. O to B: size is as RegisteredBody.LeaseMs;
//	                  not used yet, so 0. Otherwise 0.
//	19 GoAway         │ code u16 │ reason
//	                  either end: connect elsewhere, this end is about to stop. Frames still pass.
//	20 Register       │ RegisterBody │       B to O, first
//	21 Registered     │ RegisteredBody │     O to B, the answer
//	22 Hold           │ (room u64, epoch u64) ... │
//	                  B to O after Register: rooms it still has in memory, at most 2,048 in one frame.
//	23 Connect        │ ConnectBody │        C to E, first (flag Resumed: the client had a session before)
//	24 Connected      │ ConnectedBody │      E to C, the answer
//	25 Gap            │ channel u32 │ seq u64 │ index u64 │
//	                  B to O to E to C, to the receiver of messages: numbers from index up to seq-1 are lost; seq comes
//	                  next. index = seq: perhaps something before seq is lost.
//	26 Token          │ size u32 │ payload
//	                  E to C, without payload: your token expires in size seconds. C to E: payload is a new token.
//	27 Lost           │ channel u32 │ seq u64 │ index u64 │
//	                  E to C, to the sender of messages: numbers from index up to seq-1 are lost and will not be handled.
//	                  Those before index have been handled.
//	28 Pause          │ channel u32 │
//	                  O to E: hold this session's messages until the next Ack. B's tunnel is lost, or too many wait.
//	29 RoomStore      │ room u64 │ epoch u64 │
//	                  O to B: store the room and release it. Not used yet.
//	30 Handled        │ room u64 │ epoch u64 │ client 16 │ index u64 │ user │
//	                  B to O before RoomRelease, O to the next B before the first Open: the room has handled the messages
//	                  of this client up to number index. Not used yet.
//
// Bodies, each a sequence of numbers and of fields with a u16 length before them:
//
//	RegisterBody    │ incarnation 16 │ capacity u32 │ held u32 │ credit u32 │ largest message u32 │ secret │ name │
//	                │ region │ login JSON │ version │
//	RegisteredBody  │ backend u64 │ gen u32 │ heartbeat ms u32 │ credit u32 │ lease ms u32 │
//	ConnectBody     │ app 32 │ client 16 │ next u64 │ seen u64 │ room │ token │ version │
//	ConnectedBody   │ room u64 │ next u64 │ down u64 │
//	JoinBody        │ room │ display name │ data │ address │ transport │ round trip ms u32 │ version │
//
// The lease is reserved and always 0. A body contains the room's name, and RoomOf converts it to the ID used in frames.
//
// # Unreliable messages
//
// A message with the flag Unreliable is dropped if it would have to wait. It is never acknowledged, resent or fragmented.
// Unreliable messages have their own sequence numbers per channel and direction, starting at 1. The receiver drops those
// that arrive out of order.
//
// An unreliable message needs no credit and may overtake reliable frames, even the Open of its channel. Then it is dropped.
//
// # Fragments
//
// A message above MaxFragment bytes is split. Every fragment repeats the message's fields, flags and seq. All but the last
// have More, and all but the first have Cont. The first carries the total size, at most MaxMessage. Fragments arrive in
// order, possibly interleaved with other rooms' frames, unreliable messages and control frames.
//
// # Invalid input
//
// The decoder rejects oversized lengths, unknown types, invalid flags, truncated fields, trailing bytes and inconsistent
// fragment sizes. Each of these errors ends the connection. A new type or flag therefore needs a feature or version in the
// hello.
package wire
