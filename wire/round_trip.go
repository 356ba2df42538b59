package wire

// FeatureRoundTrips allows the frame RoundTrip on a tunnel. Only the two ends of a tunnel add it to OurHello.
const FeatureRoundTrips Features = 1 << 18
