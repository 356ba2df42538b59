package wire

// FeatureFinish allows the frame Finish. Only the two ends of a tunnel add it to OurHello.
const FeatureFinish Features = 1 << 20

// The index of a Finish frame says what the frame does.
const (
	FinishTime = iota // B to O: size is the time that requests get before a move or a stop, in milliseconds
	FinishAsk         // B to O: B wants to stop
	FinishDone        // O to B: the requests have finished or their time is over, and O opens no more
)
