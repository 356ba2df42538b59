// Package cluster tests whole clusters under faults, in fake time or as processes in network namespaces, which requires root.
// Package faults tests the logic of the control plane alone. Each test stops the processes that it starts.
//
// A test starts a scenario, adds a workload and injects a fault. Then workload.verify checks that all tables match, that
// every acknowledged create exists once, and that the history is linearizable.
//
// TestFakeTime and TestScenarios run the faults of README.md on a rig, which adds backends with a store and checks every message.
//
// These variables apply in addition to those of package harness:
//
//	TRUNKLINE_ALL_SCENARIOS=1  with processes, also the scenarios that CI skips; "processes" selects those that need them
//	TRUNKLINE_LIMITS=1         a scenario with processes fails if it misses a time limit
//	TRUNKLINE_RUNS=N           how often each scenario repeats its fault
//	TRUNKLINE_CLIENTS=N        the number of clients in a scenario
//	TRUNKLINE_SOAK_TIME=60m    the duration of the random faults, and of the soak test, which then has ten times as many clients
package cluster
