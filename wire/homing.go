package wire

// FeaturePause allows the indexes FinishPause, FinishPaused and FinishBusy, with which a backend changes its tunnel between
// requests. Only the two ends of a tunnel add it to OurHello.
const FeaturePause Features = 1 << 25

// FeatureNodeRegion asks the node to give its own region to a backend that names none, and to state it in RegisteredBody.Region.
// Without it, such a backend keeps the region that it has had. Only the two ends of a tunnel add it to OurHello.
const FeatureNodeRegion Features = 1 << 30

// These indexes of a Finish frame need FeaturePause.
const (
	FinishPause  = FinishDone + 1 + iota // B to O: B wants to change its tunnel
	FinishPaused                         // O to B: no request is open, and O opens none for a few seconds
	FinishBusy                           // O to B: a request or a stream is still open, and O goes on as before
)
