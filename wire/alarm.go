package wire

// FeatureAlarms allows the frame Alarm and the flag RequestWake on a tunnel. Only the two ends of a tunnel add it to OurHello.
const FeatureAlarms Features = 2048

// AlarmKind is the size field of an Alarm frame. The package comment describes the exchange.
type AlarmKind uint32

// The kinds of Alarm frames. A receiver ignores any other.
const (
	AlarmHold    AlarmKind = 1 + iota // the cluster must load the room again if it loses its backend. The node echoes the frame
	AlarmReport                       // the room has committed this time
	AlarmRest                         // the RoomRelease that follows leaves the room with this time
	AlarmRefused                      // the node's answer to an AlarmHold that it cannot fulfil, with a reason
	AlarmDeleted                      // the RoomRelease that follows ends a deleted room, whose name may then open in any region
)
