package request

const (
	GatherPause    = gatherPause
	MaxDiscardTime = maxDiscardTime
	MaxStreams     = maxStreams
	ResetDelay     = resetDelay
	StreamWindow   = streamWindow
)
