// Package examples runs the programs in sdk/examples against a development node. It leaves the chat page to package browser,
// and each test stops the processes that it starts.
package examples
