package wire

// FeatureLateAcks lets a node keep an Ack until its next message to the client, for at most 50 ms. Only a client adds it to OurHello. A
// client that waits for an Ack names the message in the Index of a Heartbeat.
const FeatureLateAcks Features = 1 << 21
