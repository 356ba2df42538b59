package wire

import "encoding/binary"

// Features is a set of optional protocol features. A connection uses a feature only if both ends offer it.
type Features uint32

// The feature bits. OurHello has the first five, and each end adds those of the others that it supports on its kind of connection.
const (
	// FeatureBackendVersion lets a client require a version of its room's backend, in the field ConnectBody.BackendVersion.
	FeatureBackendVersion Features = 1 << 0
	// FeatureRegion lets a node tell a backend the region of a client's node, in the field JoinBody.Region.
	FeatureRegion Features = 1 << 1
	// FeatureLease makes a backend act only while it has a lease, which HeartbeatAck frames extend.
	FeatureLease Features = 1 << 2
	// FeatureMoves allows the frames RoomStore and Handled on a tunnel, with which a room moves to another backend.
	FeatureMoves Features = 1 << 3
	// FeatureResume allows the frames that resend a backend's messages on a tunnel: Sequence, and Ack and Repeat to the backend. A
	// client offers it if it drops a message that arrives on two connections.
	FeatureResume Features = 1 << 4
	// FeatureSave states that a backend saves a room's content before a move.
	FeatureSave Features = 1 << 5
	// FeatureExistingApp asks the node to reject a backend unless the table already has its app, also if the node accepts unlisted
	// apps.
	FeatureExistingApp Features = 1 << 6
	// FeatureNodes allows the frame Nodes, in which a node tells a backend or a client the addresses of the cluster's nodes.
	FeatureNodes Features = 1 << 7
	// FeatureWaiting makes each Heartbeat from a node to its client carry a WaitReason in its size field. A client that offers it must
	// keep its connection after the node's GoAway, until another node has accepted it.
	FeatureWaiting Features = 1 << 8
	// FeatureRequests lets a tunnel carry HTTP requests and WebSocket upgrades, whose heads travel in the field JoinBody.Request.
	FeatureRequests Features = 1 << 9
	// FeatureLeave allows a probe before a registration, and states that a backend probes the next node after a GoAway with
	// CodeTryLater.
	FeatureLeave Features = 1 << 10
	// FeatureAlarms allows the frame Alarm, which manages a room's reminder, and requests with the flag RequestWake, which load the room.
	FeatureAlarms Features = 1 << 11
	// FeatureTrace allows the frame Trace on a tunnel, with which a backend reports its handlers' calls, and both ends send other notices.
	FeatureTrace Features = 1 << 12
	// FeatureOutcomes lets each end of a tunnel report work that has failed: a backend sends Lost for a message that it has given
	// up, and a node sends RoomRefuse for a NewRoom that it has given up.
	FeatureOutcomes Features = 1 << 14
	// FeatureRoomRules lets a node send a backend the rules of the app's routes, in JoinBody.RoomRules, for a token that is for one room.
	FeatureRoomRules Features = 1 << 16
	// FeatureGrace states that a node shortens a backend's grace period to Extras.GraceMs.
	FeatureGrace Features = 1 << 17
	// FeatureRoundTrips allows two frames on a tunnel: RoundTrip tells the backend a client's round trip, and AckNow that the client waits for
	// an acknowledgement.
	FeatureRoundTrips Features = 1 << 18
	// FeatureProxy states that a backend passes requests on to another server, as the agent does. Only such a backend gets
	// requests with RequestStreamed.
	FeatureProxy Features = 1 << 19
	// FeatureFinish allows the frame Finish, with which a backend waits for its open requests before it stops.
	FeatureFinish Features = 1 << 20
	// FeatureLateAcks lets a node keep an Ack until its next message to the client, for at most 50 ms. Only a client offers it. A
	// client that waits for an Ack names the message in the Index of a Heartbeat.
	FeatureLateAcks Features = 1 << 21
	// FeatureStalls allows the frame Stall, in which a backend tells its node why a room makes no progress.
	FeatureStalls Features = 1 << 22
	// FeatureGraceChanges allows the frame Grace, with which a backend changes its grace period while its tunnel is open.
	FeatureGraceChanges Features = 1 << 23
	// FeatureFindRooms lets a node ask which rooms a backend's store has, in Hold frames after Registered. Only the node and a backend with a
	// store offer it.
	//
	// The node lists up to MaxFindRooms rooms. The backend sends the list back, with the last epoch of each room in its store, or
	// with 0 for a room that is not there. A deleted room is there only if the node has listed it with the epoch 0. The backend
	// stays silent if the store fails. An empty list gets no answer, and makes an SDK up to 0.8.0 check its store.
	//
	// A backend that has written for WriteProbeRoom responds with the epoch 1. An older SDK looks that room up, and so responds with 0.
	FeatureFindRooms Features = 1 << 24
	// FeaturePause allows Finish frames with FinishPause, FinishPaused and FinishBusy, with which a backend has its node pause HTTP requests
	// while it changes its tunnel.
	FeaturePause Features = 1 << 25
	// FeaturePosts allows the frame Post, which carries a room's posts to another room, and the app's ID in RegisteredBody.App.
	FeaturePosts Features = 1 << 26
	// FeatureActivity lets a node ask what a backend has measured in a room, with the kinds TraceAskActivity and TraceActivity.
	FeatureActivity Features = 1 << 27
	// FeatureWindows lets the flow control window of any HTTP response grow, and a message's later fragments exceed their room's credit.
	FeatureWindows Features = 1 << 28
	// FeatureProcesses allows what an agent needs to run a process for each room: the flag WithCreator and, together with
	// FeatureTrace, the kinds of Trace frames from TraceProcess to TraceStartedElsewhere.
	FeatureProcesses Features = 1 << 29
	// FeatureNodeRegion asks the node to give its own region to a backend that names none, and to state it in
	// RegisteredBody.Region. Without it, such a backend keeps the region that it has had.
	FeatureNodeRegion Features = 1 << 30
	// FeatureMore makes each end offer its MoreFeatures in the frame Offer. The acceptor sends that frame directly after its hello, and
	// the dialer sends it once it has been accepted.
	FeatureMore Features = 1 << 31
)

// MoreFeatures are the features for which a hello has no space. A connection uses one only if both ends offer it.
type MoreFeatures uint64

// The bits of MoreFeatures.
const (
	// MoreRetries supports retries of failed posts and alarms. It allows PostRequest.Sender and the kind AlarmRetry, and states that the
	// backend takes a batch of posts above its RegisterBody.MaxMessage.
	MoreRetries MoreFeatures = 1 << 0
	// MoreFetch allows the frame Fetch, with which a room sends a request to another room through its tunnel.
	MoreFetch MoreFeatures = 1 << 1
	// MorePostRegions allows PostRequest.Region.
	MorePostRegions MoreFeatures = 1 << 2
	// MoreStoreTerms allows the kinds TraceStoreReport and TraceStoreTerms.
	MoreStoreTerms MoreFeatures = 1 << 3
)

// Append appends the feature bits to dst as the payload of an Offer frame, in as few bytes as they need. The lowest bits come first, so
// that the payload can grow.
func (m MoreFeatures) Append(dst []byte) []byte {
	for ; m != 0; m >>= 8 {
		dst = append(dst, byte(m))
	}
	return dst
}

// Incarnation is the random ID that a cluster gets when it is formed, restored or recovered. Zero means unknown.
type Incarnation [16]byte

// AppendNodeOffer appends the payload of a node's Offer frame to dst: the feature bits in 8 bytes, and then the cluster's incarnation.
// Without an incarnation, it is like Append.
func AppendNodeOffer(dst []byte, m MoreFeatures, cluster Incarnation) []byte {
	if cluster == (Incarnation{}) {
		return m.Append(dst)
	}
	return append(binary.LittleEndian.AppendUint64(dst, uint64(m)), cluster[:]...)
}

// ClusterOfOffer returns the incarnation in the payload of a node's Offer frame, or zero if the node is too old to send one.
func ClusterOfOffer(p []byte) (cluster Incarnation) {
	if len(p) >= 8+len(cluster) {
		copy(cluster[:], p[8:])
	}
	return cluster
}

// DecodeOffer returns the feature bits in the payload of an Offer frame. It ignores the bits that MoreFeatures cannot hold.
func DecodeOffer(p []byte) MoreFeatures {
	var word [8]byte
	copy(word[:], p)
	return MoreFeatures(binary.LittleEndian.Uint64(word[:]))
}
