// Package cluster tests clusters of trunkline processes in network namespaces, which requires root. It covers faults that
// need real processes, sockets or disks. Package faults tests the logic of the control plane. Each test stops the processes
// that it starts.
//
// A test starts a scenario, adds a workload and injects a fault. Then workload.verify checks that all tables match, that
// every acknowledged create exists once, and that the history is linearizable.
//
// Set TRUNKLINE_SOAK_TIME to a duration such as 60m to run the soak test for that long, with ten times as many clients. See
// package harness for the other settings.
package cluster
