package wire

// FeatureGrace states that a node shortens a backend's grace period to Extras.GraceMs. Only the two ends of a tunnel add it to
// OurHello.
const FeatureGrace Features = 1 << 17

// FeatureGraceChanges allows the frame Grace. Only the two ends of a tunnel add it to OurHello.
const FeatureGraceChanges Features = 1 << 23
