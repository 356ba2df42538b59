// Package vulncheck runs govulncheck on all packages of the module, for Linux, macOS and Windows. It reads the database from the
// module golang.org/x/vulndb, so it needs no other server than Go's module proxy. `make vulncheck` runs it.
//
// A vulnerability counts if its package is imported, whether or not the affected function is called. That saves building a call
// graph. One in a module fails the test. One in the standard library depends on the installed Go and not on this repository, so
// it fails only with the flag -release.
package vulncheck
