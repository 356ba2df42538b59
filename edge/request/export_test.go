package request

const (
	BatchTime      = batchTime
	GatherPause    = gatherPause
	MaxDiscardTime = maxDiscardTime
	MaxStreams     = maxStreams
	ResetDelay     = resetDelay
	StreamWindow   = streamWindow
)
