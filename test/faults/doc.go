// Package faults tests the control plane under crashes, partitions, disk faults and attacks with a stolen node key. All
// nodes run in one process, mostly in fake time.
//
// During each scenario a workload creates, places, moves and removes rooms through random nodes, and records the
// results. These checks run afterwards:
//
//   - The history of each room is linearizable and agrees with the final table.
//   - Every row was requested by the workload.
//   - Each new epoch exceeds all epochs that were acknowledged before its request.
//   - All nodes have identical tables.
//
// Faults that need real processes are left to test/cluster. Each test stops its own goroutines, and TestMain checks for
// leaks.
//
// Package testenv controls the seeds and the length of the scenarios.
package faults
