// Package server assembles a Trunkline node from the other packages and runs it. [Serve] runs a production node, and [Dev]
// runs one or more development nodes.
//
// The package binds the ports, starts and stops the components in order, and implements the admin endpoints. It does not
// parse the command line, route messages or place rooms.
//
//	config.go     every setting, with its flag and help text
//	assemble.go   creating the components
//	node.go       start and shutdown order
//	run.go        signals, reload and the restart loop
//	rpc.go        calls to and from other nodes
//	admin.go      the table of admin endpoints
//	metrics.go    the components that report metrics
//	usage.go      the events of sessions, rooms and backends
//
// Each component runs in its own goroutine. Serve and Dev wait for all of them, unless the shutdown times out or is forced.
package server
