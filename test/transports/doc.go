// Package transports runs one table of cases with every client on every transport. The backend is at the client's node,
// at another node, or at a standalone node.
//
// Legacy clients are left to package compat. Each test stops the processes and goroutines that it starts.
//
// A driver hides which client is in use: package sdk, sdk/js in Chromium, or a program with sdk/c or sdk/godot.
package transports
