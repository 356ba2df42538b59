// Package wire encodes and decodes the IDs, close codes and frames of the native protocol. Tunnels, SDK clients and links
// between nodes use this protocol.
//
// The package does no I/O, starts no goroutines and allocates nothing per frame. Decoders validate lengths before they
// allocate memory.
//
// This comment is the specification for authors of backend SDKs and agents. [Features] has the feature bits, and testdata/frames.json has
// sample frames. Authors of clients need only docs/reference/protocols.md.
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
// The node's hello has the highest common version in both fields, and the features that both ends offer. Without a common version, the node
// closes with 4500.
//
// Both ends of a tunnel must offer [BaselineFeatures] and [BaselineMore], which the rest of this comment assumes. The node closes with
// 4500 if a backend's hello lacks any. It does not check the backend's Offer, which follows the registration.
//
// A backend's connection is a tunnel. It uses TCP port 7147, with or without TLS, or a WebSocket at TunnelPath on the client port, whose
// binary messages split the byte stream at arbitrary points. The node rejects that WebSocket with 400 if TunnelSubprotocol or required TLS is
// missing, 403 if it has an Origin header or --client-port-tunnels forbids it, and 503 while the node is stopping or has no lease. On an
// app's own host, that path belongs to the app.
//
// # Frames
//
// In the table below, C is a client, B is a backend, and E is the client's node. O is the owner node, which holds B's
// tunnel. E and O may be the same node. "payload" and "reason" extend to the end of the frame, up to MaxFragment and
// MaxReason bytes respectively. "user" is a u16 length followed by up to MaxUser bytes.
//
//	 1 Open           │ channel u32 │ seq u64 │ room u64 │ epoch u64 │ gen u32 │ node u64 │ conn u64 │ client 16 │ user │
//	                  │ JoinBody │
//	                  E to O to B. Starts a session on the channel, or resumes one if Resumed is set. node and conn form its
//	                  ConnID. seq is the number of the next reliable message.
//	 2 Data           │ channel u32 │ seq u64 │ payload
//	                  Any direction. Carries one message. A first fragment has the flag More and this layout:
//	                  │ channel u32 │ seq u64 │ size u32 │ payload
//	                  Unreliable messages are numbered separately. See "Unreliable messages".
//	 3 Close          │ channel u32 │ seq u64 │ code u16 │ reason
//	                  Any direction. Ends the sender's side of the channel, with its final seq. The peer replies with Close,
//	                  which frees the channel number. On a tunnel or during the handshake, channel 0 ends the connection.
//	                  An AgentTransport session also uses CodeNoStatus, CodeLost and CodeCloseReply.
//	 4 Ack            │ channel u32 │ seq u64 │
//	                  B to O to E to C. Confirms that all messages up to seq were handled.
//	                  E to O to B, after Sequence. Confirms that the client has received all messages up to seq.
//	 5 Repeat         │ channel u32 │ seq u64 │
//	                  Receiver to sender. Requests a resend, starting at seq. B replies with Sequence and the messages.
//	 6 Stale          │ channel u32 │ index u64 │
//	                  O to E, reserved. The epoch or gen of the Open is older than O's table, which is at index.
//	 7 Behind         │ channel u32 │ index u64 │
//	                  O to E, reserved. The Open is newer than O's table. Stale or Accept follows at index.
//	 8 Accept         │ channel u32 │
//	                  B to O to E. The session has joined and receives all later broadcasts.
//	 9 Credit         │ room u64 │ size u32 │
//	                  Receiver to sender, on a tunnel or link. Grants the room size more bytes for Data, Broadcast and NewRoom
//	                  frames. Unreliable frames need no credit.
//	10 Broadcast      │ seq u64 │ room u64 │ epoch u64 │ payload                         all joined sessions
//	                  │ channel u32 │ seq u64 │ room u64 │ epoch u64 │ payload           Except: all but channel
//	                  │ seq u64 │ room u64 │ epoch u64 │ user │ payload                  ToUser: the user's sessions
//	                  B to O to E. In a first fragment, size u32 follows epoch.
//	11 NewRoom        │ seq u64 │ room u64 │ epoch u64 │ [size u32] │ user │ payload
//	                  O to B. A client created the room with this payload. B replies with RoomAccept or RoomRefuse.
//	                  With the flag WithCreator, client and code u16 follow epoch in each fragment. client is the creator's IPv6
//	                  or IPv4-mapped address, or zero if it is unknown. Bit 0 of code says that the creator has the app's secret.
//	12 RoomAccept     │ room u64 │ epoch u64 │
//	                  B to O. The backend has the room. O to E, it also ends the hold of a RoomStore.
//	13 RoomRefuse     │ room u64 │ epoch u64 │ code u16 │ reason
//	                  B to O. The backend rejects the room, and O tries another backend.
//	                  O to B. The node has given up a NewRoom, so B deletes what it has stored.
//	14 RoomRelease    │ room u64 │ epoch u64 │
//	                  B to O. The backend has ended or unloaded the room. O replies with RoomReleased.
//	15 RoomReleased   │ room u64 │ epoch u64 │
//	                  O to B. Confirms the release. The next join may place the room on another backend.
//	16 NotOwner       │ room u64 │ epoch u64 │
//	                  O to B. The room has moved. B must drop it without saving it.
//	17 Heartbeat      │ seq u64 │ index u64 │ size u32 │
//	                  Any direction. A tunnel sends it every RegisteredBody.HeartbeatMs. From B, index is the session count
//	                  and size is the load in permille, LoadDegraded or LoadFailed.
//	                  E sends it to C every second while E is not reading from C.
//	                  From E to C, seq is the number of the last message, so that the reply acknowledges that message.
//	                  With FeatureWaiting, size is then the room's WaitReason.
//	18 HeartbeatAck   │ seq u64 │ size u32 │
//	                  Echoes the seq of a Heartbeat, to measure the round trip. On a tunnel, size extends B's lease to
//	                  that many milliseconds after B sent the Heartbeat. Between C and E, see Movable for both sizes.
//	19 GoAway         │ code u16 │ reason
//	                  Any direction. The sender is about to stop or to lose its lease, so the peer should connect elsewhere.
//	                  Frames may follow. CodeTryLater asks B to probe the next node: B sends a hello and a
//	                  Heartbeat, and starts its handshake only after a hello and a HeartbeatAck.
//	20 Register       │ RegisterBody │       B to O, first
//	21 Registered     │ RegisteredBody │     O to B, the response
//	22 Hold           │ (room u64, epoch u64) ... │
//	                  B to O, after Register. Lists up to 2,048 rooms that B still has in memory.
//	                  The last entries may ask for a grace period, name the store and number the registration; see WithExtras.
//	                  After Registered, O asks and B answers which rooms B's store has; see FeatureFindRooms.
//	23 Connect        │ ConnectBody │        C to E, first (flag Resumed: the client had a session before)
//	24 Connected      │ ConnectedBody │      E to C, the response
//	25 Gap            │ channel u32 │ seq u64 │ index u64 │
//	                  B to O to E to C. The messages to C from index to seq-1 are lost, and seq comes next. If index equals
//	                  seq, messages before seq may be lost.
//	26 Token          │ size u32 │ payload
//	                  E to C warns that the token expires in size seconds, and has no payload. C to E carries a new token.
//	27 Lost           │ channel u32 │ seq u64 │ index u64 │
//	                  E to C. The client's messages from index to seq-1 are lost. All messages before index were handled.
//	                  B to O to E. The handler of message index has failed, and seq is index+1. It also
//	                  acts as an Ack of index.
//	28 Pause          │ channel u32 │
//	                  O to E. Asks E to hold the session's messages until the next Ack, as B's tunnel is broken or congested.
//	                  On channel 0, it announces that B is shutting down.
//	29 RoomStore      │ room u64 │ epoch u64 │
//	                  O to B. Asks B to save and release the room. B sends the frame back if it cannot save.
//	                  Unasked, B reports a room that cannot commit, which O may take with NotOwner.
//	                  O to E asks E to hold the room's messages. E sends the frame back after its last message.
//	30 Handled        │ room u64 │ epoch u64 │ client 16 │ index u64 │ user │
//	                  The room has handled this client's messages up to index. B sends it to O before
//	                  RoomRelease. O sends it to the next B before the first Open.
//	31 Sequence       │ channel u32 │ seq u64 │ index u64 │
//	                  B to O to E. Starts each channel. The channel's next reliable Data or Broadcast has the
//	                  number seq, and B can resend from index. Seq 0 excludes the session from broadcasts until Accept.
//	32 Nodes          │ addresses as text, each IP:PORT, separated by one space │
//	                  B to O and C to E, it names the address that the dialer has reached. The node responds
//	                  with at most MaxNodes addresses of the cluster, the best first, and again when they change.
//	33 Alarm          │ room u64 │ epoch u64 │ index u64 │ size u32 │ reason
//	                  size is an AlarmKind, and index the alarm's time in Unix milliseconds, or 0 for none.
//	34 Trace          │ room u64 │ epoch u64 │ client 16 │ code u16 │ index u64 │ size u32 │ user │
//	                  size is a TraceKind.
//	35 RoundTrip      │ channel u32 │ size u32 │
//	                  E to O to B. The round trip between C and E is now size microseconds, or
//	                  RoundTripSilent.
//	36 AckNow         │ channel u32 │ seq u64 │
//	                  E to O to B. C waits for the acknowledgement of message seq, and has said so
//	                  in the index of a Heartbeat.
//	37 Finish         │ index u64 │ size u32 │
//	                  B states its FinishTime after Registered. Before it stops, it sends FinishAsk, and
//	                  serves its rooms until O sends FinishDone. O may move rooms meanwhile.
//	38 Stall          │ room u64 │ epoch u64 │ size u32 │ reason
//	                  B to O. The room is stalled for the WaitReason in size, which reason explains to
//	                  operators. The stall lasts until a Stall with NotWaiting, or the end of the epoch or the tunnel.
//	39 Grace          │ size u32 │
//	                  B to O. Replaces the registration's Extras.GraceMs. B must then hold no lease that
//	                  is too long for the new value.
//	40 Post           │ seq u64 │ room u64 │ epoch u64 │ payload
//	                  B to O, the room sends a PostRequest, and seq identifies the try on this tunnel. O to B,
//	                  the PostResult of that try. The payload may have up to MaxRegionalPostPayload bytes.
//	41 Offer          │ payload
//	                  The sender's MoreFeatures, with the lowest bits first. O sends it directly after its hello,
//	                  and B as its first frame after Registered. Unknown bits are ignored. After padding the bits to 8 bytes, O may
//	                  append its cluster's Incarnation, and B its ProcessIdentity: │ pid u32 │ scope 16 │
//	42 Fetch          │ seq │ index │ size │ payload
//	                  A part of a request from B to O, or of its response. See "Fetches".
//
// In a body, each field without a fixed size has a u16 length prefix:
//
//	RegisterBody    │ incarnation 16 │ capacity u32 │ held u32 │ credit u32 │ largest message u32 │ secret │ name │
//	                │ region │ login JSON │ version │
//	RegisteredBody  │ backend u64 │ gen u32 │ heartbeat ms u32 │ credit u32 │ lease ms u32 │ [region] │ [app 32] │
//	ConnectBody     │ app 32 │ client 16 │ next u64 │ seen u64 │ room │ token │ version │ [required backend version] │
//	                │ [region] │
//	ConnectedBody   │ room u64 │ next u64 │ down u64 │
//	JoinBody        │ room │ display name │ data │ address │ transport │ round trip ms u32 │ version │ [region] │
//	                │ [RequestHead] │ [app 32, and the rules of its routes] │
//	RequestHead     │ flags u8 │ method │ target │ headers │
//	ResponseHead    │ flags u8 │ status u16 │ headers │
//
// "lease ms" is the longest lease that the node grants, or 0 if the backend needs none. ConnectBody and JoinBody contain the
// room's name, which RoomOf converts to the ID used in frames.
//
// # Registration and leases
//
// B's incarnation is random for each process, and its name stays the same across restarts. The [Extras] count toward "held" and MaxHeld. B
// always sends Extras.Attempt, counting from 1, so that the cluster can reject a delayed registration, and ignores a NotOwner for that entry.
// With FeatureExistingApp, O closes with 4502 unless it knows the app.
//
// B runs rooms only while it holds a lease and the tunnel is open. It sends at least four Heartbeats per "lease ms".
// B keeps its rooms if it reconnects within the grace period with the same name and incarnation. O then reopens each session with Resumed,
// after the last acknowledged message, and B acknowledges and drops duplicates. After a Grace frame, B asks for the new period in every
// registration.
//
// B sends GoAway when it exits, and its rooms move immediately. They also do if O sees that the process in B's Offer has exited.
// After O's GoAway, B registers with another node while it keeps the old tunnel open, and ignores the leases that the old tunnel grants. If
// the other node closes with 1012, those leases are valid again. After any other failure, B closes the old tunnel. A probed node that cannot
// register B immediately closes with 1012.
// The index of a Finish frame is one of the steps from [FinishTime] to [FinishBusy]. FinishPaused holds new requests for five seconds.
//
// # Rooms and sessions
//
// A room's epoch increases with each assignment to a backend, and frames with another epoch are dropped. A new room starts with NewRoom,
// and O tries another backend if B does not reply in time. An existing room starts with its first Open. B replies to
// every load with RoomAccept or RoomRefuse, because requests by name may be waiting for that reply. A RoomRefuse may have these codes:
//
//	CodeUnknownKind               the data of a NewRoom selects an unknown kind
//	4000, with ReasonUnknownKind  an existing room has an unknown kind
//	1011                          the room failed on this backend, so O tries others before it closes the sessions
//
// If the Open that triggered the load had no room name, any code but 1011 closes only the callers that used the ID. O places the room again
// for those that used the name.
//
// B rejects a session by sending Close instead of Accept. It drops duplicate messages, and sends Repeat if a number is skipped. It sends
// Lost before it acknowledges a message whose handler failed. B keeps a session for the resume window after a Close with
// CodeAbnormal; see docs/internals/design/delivery.md.
//
// B sends Stall when a room has made no progress for a second, and reports every ongoing stall again on a new tunnel. It reports a slow
// handler or function of the application with WaitSlowHandler.
//
// After RoomStore, B handles all earlier messages and saves the room. It then sends the acknowledgements, one Handled per client, and
// RoomRelease. The next backend skips the messages that those frames cover. Without FeatureSave, a room moves only if the operator passes
// --discard-state, or B reports LoadFailed.
//
// # Flow control
//
// In each direction, a room starts with the "credit" from the receiver's Register or Registered as its window, which is at least 256 KiB. A
// reliable message costs its payload plus 64 bytes, and the receiver returns that amount with Credit once it has consumed the message.
// Control frames cost nothing, and may overtake other frames.
//
// A sender starts a large message only when it has credit for all of it, or for three quarters of a window. The later
// fragments may exceed the credit by up to MaxWindow. Partially sent messages may total 32 MiB, and the receiver closes the tunnel at 64 MiB.
// A message from B that exceeds MaxMessage less 2 KiB closes the tunnel too.
//
// # HTTP requests and WebSocket upgrades
//
// An Open may carry a RequestHead. B's first reliable message in such a session, not counting an
// AgentHello, begins with a ResponseHead. If B is a Hathora backend, O ends the session with CodeNoRequests.
//
// A session with HTTPTransport is one request. Its body is the client's only message, and may be empty. B starts the handler
// when that message arrives, and sends neither Accept, Sequence nor Ack. Its messages after the first continue the response's
// body. Its Close ends the response, which is complete only with CodeNormal. E's Close cancels the request. E acknowledges
// the messages that it has written to the client, at least once for each quarter of ResponseWindow. The session is never
// resumed: if it loses its channel, E decides whether to repeat the request in a new session. Before RoomRelease, B closes
// each request whose handler has begun, and afterwards it begins none. O closes the others with CodeUnhandled.
// If E cancels a request at its time limit, the Close has ReasonRequestTimeout. B pauses while ResponseWindow is unacknowledged. It
// responds to RequestRepeated with 502, unless it can deduplicate the request by its Idempotency-Key.
//
// With RequestStreamed, the body is a series of messages that begin with BodyPart, and a last one that begins with BodyEnd. The
// head has Content-Length if the client has stated one. B starts the handler at the first message. It returns the room's credit
// at once, and acknowledges the messages that the handler has read, at least once for each quarter of RequestWindow. B may
// respond and close before the body ends. E's Close has CodeTooBig and a reason for B's log if the body exceeds its limit, and
// may then precede the first message. If B lacks FeatureProxy, O ends the session with CodeNoProxy instead of opening it.
//
// If the request has RequestExtended, the sender of either body may enlarge its window up to
// MaxWindow, counting 64 more bytes for each message. It may overdraw the room's credit by as much, on a tunnel and between nodes.
//
// With RequestExtended, interim responses may precede the final one, each as a message with only a ResponseHead that has
// ResponseInterim. The final head may have ResponseTrailers, and the header Trailer.
//
// A session with AgentTransport is a WebSocket, and an ordinary session. After status 101, E completes the upgrade. Any other
// status rejects it, and has its whole body in the same message. A resumed session gets no second ResponseHead. Without ResponseMarked,
// E sends B's messages as text if they are valid UTF-8.
//
// # Alarms
//
// A room's alarm is in its store, and the cluster keeps a reminder to load the room. Before B first commits an alarm in an epoch,
// it sends AlarmHold. O commits a reminder that is due at once, and echoes the frame, or answers with AlarmRefused or NotOwner.
// B repeats an unanswered AlarmHold. AlarmReport tells O the committed time, which O only shows to operators. AlarmRest directly
// precedes a RoomRelease, whose log entry then sets the reminder to that time, or removes it. Without AlarmRest, it stays due.
// AlarmRest has only the time of an alarm that has not failed, and AlarmRetry precedes it if the room must also be
// loaded to retry posts or an alarm. Such a wake may come late, and comes early when the app's backends change.
// B sends AlarmBusy when a room's oldest background work changes, and on a new tunnel. A planned move or stop waits for earlier work.
// AlarmDeleted precedes the release of a deleted room, so that the table forgets the room's home.
//
// When a reminder is due and its room is not loaded, a node sends the room a GET request with RequestWake. B loads the room and
// answers with status 204.
//
// # Posts
//
// A room's posts are in its store until their target has committed them. B sends them in batches. O checks that B has the sender, and
// makes one POST request to the target, with RequestWake, RequestServer and the batch as its body. The target responds with 200 and a
// PostAnswer after its commit. O answers each frame
// once, at the latest after 30 seconds. A name has a u8 length.
//
//	PostRequest  │ [0 u8, 2 u8, region] │ 0 u8, retries u8, sender's kind │ target's name │ PostBatch │
//	PostResult   │ status u16 │ code u16 │ PostAnswer, or a reason │
//	PostBatch    │ sender u64 │ sender's name │ (epoch u64, counter u64, Unix ms u64, length u32, data) ... │
//	PostAnswer   │ finished u32 │ outcome u8 │ detail │
//
// If the target needs a backend, O places it as if the request came from the given region.
//
// The sender's kind and retries reach the target as the headers Trunkline-Kind and Trunkline-Retries. If the handler
// has thrown for the first post of a batch whose sender retries, the target answers with status 500. A target that refuses its load may
// first answer the batches that wait.
//
// A GET request with RequestWake and the target /waiting asks a room for its [Waiting]. With /waiting/COUNTER/NAME, it makes the room
// give up its posts up to that counter, to the room with that name in hexadecimal digits.
//
// # Fetches
//
// A room sends a request to another room of its app through its own tunnel. B sends one message, a FetchRequest. O turns
// it into an ordinary request, with RequestServer and the user "server", and retries it like a client's request. O answers with one
// message: a ResponseHead and the whole body. O's own refusals, such as status 503, have the same form. Each body has at most
// MaxFetchBody bytes.
//
//	FetchRequest │ room's name, with a u8 length │ method │ target │ headers │ body │
//
// The seq of a Fetch frame identifies the fetch on this tunnel. The index FetchBegin starts a message and states its size, and
// FetchMore continues it. These frames need no credit, and keep no order with a room's frames, because the room may be waiting.
// B cancels a fetch with FetchAbort, which gets no answer. O sends FetchAbort with a reason if it can give no response, at the latest after
// 65 seconds. Each end ignores the frames of a fetch that has ended there, and all fetches end with their tunnel.
//
// # Traces
//
// B tells O which handlers run, so that O can find a room that crashes its backends. B writes TraceStart to the connection before
// it calls a handler, with the Handler as code, and with the client and user of a join or message. It queues TraceEnd afterwards.
// B does so for every alarm, and for all handlers of a room after TraceOn, which may precede the frame that loads the room. The trace
// ends when its time has passed, and B may leave out calls if it slows the room.
// TracePostponed is for B's log.
// If TraceAlarmFailed names the stored alarm of a room that B is about to load, B counts its crashes as failed runs.
// TraceSkip precedes the Open of a session. B treats its message as handled without calling the handler, and tells the sender.
//
// When a room's code blocks B's process, B may send TraceBlockingCall and TraceBlocking. O then keeps the silent tunnel until B's deadline.
// B's next Heartbeat withdraws the report. If the deadline passes first, the call is fatal. A TraceSkip with the code HandlerWork precedes
// the room's next load, and tells B not to run the background work in index.
//
// A blocked process cannot always write to a TLS connection that is in use, so B may send those two frames on an idle watchdog connection.
// B sends TraceWatchdog with a random key on the tunnel, and O echoes it. B then dials O again, and sends a hello and the same frame. O
// answers with a hello, and sends a Heartbeat now and then, which needs no reply. It closes the connection if no tunnel has the key, and
// when that tunnel ends.
//
// With or without a trace, B sends TraceFailed before the RoomRelease or RoomRefuse of a room that it gives up because a handler has
// failed. The frame names only the Handler, because the error's text may hold game data. After a failed load, user may name the
// application's own function.
//
// B sends TraceFailing while a room keeps running although one of its functions keeps failing. O only shows that to operators. The
// report lasts until the next one, the end of the tunnel, the room's load on another backend, or ten minutes after the failure. Its code
// is 1 if the function returns, and only promises that it does not await are rejected.
//
// During a rollout, O sends TraceAskCheck, and B answers each one with TraceChecked. Check describes that exchange. A scan of the
// store uses the same frames, with CheckStore and CheckScan.
//
// With MoreStoreTerms, B sends TraceStoreReport after each registration and each change of its store's mark. O responds with
// TraceStoreTerms once the table has the report, and stays silent if it cannot commit it.
//
// With FeatureProcesses, a room that B has accepted but cannot start tries another backend. TraceNote describes that exchange.
//
// O sends TraceAskActivity when an operator looks at a room. B answers each one at once with TraceActivity,
// also while the room's handler runs.
//
// With FeatureProcesses, an agent sends TraceProcess when a room's process starts, becomes ready or ends, and every few seconds while it
// runs. The frame may follow the room's release, also on a later tunnel. O does not answer.
// O sends TraceStopProcess after an operator has closed a room's sessions. A backend without a process for that room ignores it.
//
// # The agent's sessions
//
// Control messages (see [AgentControl]) are Data frames. With AgentHello, which comes once per session and directly before a 101, the
// agent promises to acknowledge every message that it has taken before it sends GoAway. The node can therefore resend the
// unacknowledged messages to the next agent. After an agent's crash, the node instead closes each client that has unacknowledged
// messages. If a session has carried no message yet, its next Open lacks the flag Resumed.
//
// The agent answers AgentClose with its server's last messages and a Close with CodeCloseReply, and the node then closes the client.
// Close carries the WebSocket's code and reason in both directions.
//
// With FeatureRoomRules, the Open for a token that is limited to one room has the app's ID and the rules of its routes, one on each line.
// An agent that refuses a NewRoom with a code from CodeUserRooms to CodeAgentStops is not asked again during that create.
// The note of TraceNote is a line of JSON followed by data; see sdk/unstarted.go.
//
// # Between nodes
//
// A link carries these frames uncompressed, with O in the role of the backend. The packages cluster/nodeport, cluster/rpc and edge/internal/link
// describe the connections on the node port. Package cluster/gossip runs hashicorp/memberlist, encrypted with AES-256-GCM under keys
// that are derived from the cluster's secrets.
//
// # Unreliable messages
//
// A message with the flag Unreliable is dropped if it would have to wait. It is never acknowledged, resent or fragmented.
// Unreliable messages have their own sequence numbers per channel and direction, starting at 1. The receiver drops any
// unreliable message that arrives out of order.
//
// An unreliable message needs no credit and may overtake reliable frames. If it arrives before the Open of its channel, it
// is dropped.
//
// # Fragments
//
// A message larger than MaxFragment bytes is split into fragments. Every fragment repeats the message's fields, flags and
// seq. The More flag is set on all but the last fragment, and the Cont flag on all but the first. The first fragment carries
// the total size, at most MaxMessage. Fragments arrive in order, possibly interleaved with other rooms' frames, unreliable
// messages and control frames.
//
// # Invalid input
//
// The decoder rejects oversized lengths, unknown types, invalid flags, truncated fields, trailing bytes and inconsistent
// fragment sizes. Each of these errors ends the connection. A new type or flag therefore needs a feature or version in the
// hello.
package wire
