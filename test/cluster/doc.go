// Package cluster tests clusters of trunkline processes in network namespaces, which requires root. It covers faults that
// need real processes, sockets or disks. Package faults tests the logic of the control plane. Each test stops the processes
// that it starts.
//
// A test starts a scenario, adds a workload and injects a fault. Then workload.verify checks that all tables match, that
// every acknowledged create exists once, and that the history is linearizable.
//
// TestScenarios runs the faults of README.md on a rig, which adds backends with a store and checks every message.
//
// These variables apply in addition to those of package harness:
//
//	TRUNKLINE_ALL_SCENARIOS=1  also the scenarios that CI skips
//	TRUNKLINE_LIMITS=1         a scenario fails if it misses a time limit
//	TRUNKLINE_RUNS=N           how often each scenario repeats its fault
//	TRUNKLINE_CLIENTS=N        the number of clients in a scenario
//	TRUNKLINE_SOAK_TIME=60m    the duration of F33 and of the soak test, which then has ten times as many clients
package cluster
