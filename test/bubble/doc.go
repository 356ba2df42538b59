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
// Call t.Run and t.Parallel outside of Test. For distances and cuts, put the nodes and roles on the hosts of faultnet.InMemory.
//
// The test's own connections must use the in-memory network, because dialing a real socket panics. A client takes memnet.DialFunc,
// a request takes Node.HTTPClient, and a backend takes its context from harness.Go.
//
// A backend that the test kills is a harness.PortableRole, such as storedBackend in test/cluster. Its fields are copied, so backends
// share a store as the path of a harness.MemoryDir.
//
// Goroutines cannot be killed. So a kill cuts everything through which they could still act: the sockets, the disk, the log, the events,
// and a store that the role reaches through harness.RemoteBucket. Only then does it cancel their context, and they end unobserved. The
// test fails if one is left at its end, unless it waits for a Raft replica that has stopped.
//
// A bubble has no pauses, no kernel, no lack of processor time, no JavaScript and no earlier release, and it only imitates a few
// commands of the CLI. A goroutine that waits for a mutex stops the clock, and a seed does not fix the order of goroutines. The nodes'
// disks are in /dev/shm, so the package needs Linux.
package bubble
