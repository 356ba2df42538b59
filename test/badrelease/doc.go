// Package badrelease deploys releases of a game that throw in one handler each, and rolls them back after ten minutes. A whole node, the
// clients and the backends of both SDKs run in fake time. The package has only tests, which own their goroutines and one Node process.
//
// Each bug is a round with an app of its own, and all rounds of an SDK share one node and one clock. This command runs a single round, and
// prints its logs:
//
//	go test -tags e2e ./test/badrelease -run /Go/ -round alarm -v
package badrelease
