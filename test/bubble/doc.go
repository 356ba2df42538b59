// Package bubble runs whole clusters in fake time: nodes from server.Serve, and backends and clients of the Go SDK, all as goroutines
// of one synctest bubble. A test starts and controls them with package harness, as if they were processes.
//
//	bubble.Test(t, func(t *testing.T) {
//		nodes := harness.NewCluster(t, 3, harness.NewServe).Start()
//		harness.Backend{App: harness.NewApp("chat"), Name: "backend-1"}.Attach(t, nodes[0])
//		nodes.WaitLeader().Kill()
//		...
//	})
//
// For distances and cuts, put the nodes and roles on the hosts of faultnet.InMemory. A client that the test makes itself must dial
// with memnet.DialFunc.
//
// Goroutines cannot be killed. So a kill cuts everything through which they could still act: the sockets, the store, the disk, the log
// and the events. Only then does it cancel their context, and they end unobserved. The test fails if one is left at its end.
//
// A bubble has no pauses, no kernel, no lack of processor time, no JavaScript and no earlier release. A goroutine that waits for a mutex
// stops the clock, and a seed does not fix the order of goroutines.
package bubble
