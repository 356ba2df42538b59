package wire

import "math"

// FeatureRoundTrips allows the frames RoundTrip and AckNow on a tunnel. Only the two ends of a tunnel add it to OurHello.
const FeatureRoundTrips Features = 1 << 18

// RoundTripSilent is the size in a RoundTrip frame for a client that has stopped answering. Any later size means that it is back.
const RoundTripSilent = math.MaxUint32
