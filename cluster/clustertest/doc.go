// Package clustertest runs many nodes in one test process, on in-memory sockets.
//
// A [Network] connects hosts. Each [Host] has one IP address, and listens and dials like an operating system. Package
// netsim models the delay and loss between hosts.
//
// A [Cluster] runs a cluster.Node with a data directory and a [Disk] on each host. It compares all tables when the test
// ends. [Bubble] runs such a test in fake time, which advances only while the test's workload is blocked.
//
//	c := clustertest.Form(t, 3) // n1 forms the cluster, n2 and n3 join
//	c.WaitVoters(3)
//	c.Leader().Kill()
//	c.Leader().Get().Create(...)
//
// Streams behave like TCP. They retransmit lost segments, block a writer when the window is full, and time out during a long
// partition. Packets behave like UDP, and can be lost or reordered. Bandwidth, duplicates and MTUs are not simulated.
//
// All randomness comes from one seed. Goroutine scheduling still varies, so runs with the same seed are only similar.
//
// A Network has no goroutines. A Cluster starts one goroutine per running node, and stops them all when the test ends. A
// goroutine that waits for a mutex stops the fake clock, so complete a TLS handshake before sharing the connection.
package clustertest
