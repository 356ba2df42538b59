package wire

// FeatureWindows lets the window of any response grow, and the later fragments of a message overdraw their room's credit.
const FeatureWindows Features = 1 << 28
