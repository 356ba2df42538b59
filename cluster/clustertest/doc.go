// Package clustertest runs the control planes of many nodes in one test process, on the network of package memnet.
//
// A [Cluster] runs a cluster.Node with a data directory and a [Disk] on each host. It compares all tables when the test
// ends. [Bubble] runs such a test in fake time, which advances only while the test's workload is blocked.
//
//	c := clustertest.Form(t, 3) // n1 forms the cluster, n2 and n3 join
//	c.WaitVoters(3)
//	c.Leader().Kill()
//	c.Leader().Get().Create(...)
//
// A Cluster starts one goroutine per running node, and stops them all when the test ends.
package clustertest
