// Package gate checks the repository as a whole: documents, make targets, sleeps in tests, coverage and logs. The coverage
// and log checks read the output of `make test-all` from TRUNKLINE_COVER and TRUNKLINE_LOGS. The package starts no nodes or
// goroutines.
package gate
