// Package examples runs the programs in examples against a development node. Package browser tests the chat page. Each
// test stops the processes that it starts.
package examples
