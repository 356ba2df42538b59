package wire

// FeatureNodes allows the frame Nodes. The two ends add it to OurHello.
const FeatureNodes Features = 128

// MaxNodes is the largest number of addresses in a Nodes frame.
const MaxNodes = 16
