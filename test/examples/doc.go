// Package examples tests the example programs against a development node. Package browser tests the examples' web pages.
// Each test stops the processes that it starts.
package examples
