// Package node tests trunkline processes on loopback addresses, with native and legacy backends and clients. It covers
// routing, failover, restarts, certificates, and slow or hostile peers. See package harness for the settings.
package node
