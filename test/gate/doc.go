// Package gate checks the repository as a whole: documents, fuzz targets, coverage and logs. The last two need the
// results of `make test` in TRUNKLINE_COVER and TRUNKLINE_LOGS. The package starts no nodes or goroutines.
package gate
