// Package examples runs the programs in sdk/examples against a development node.
package examples
