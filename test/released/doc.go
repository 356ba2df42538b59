// Package released checks that the code still offers everything that a release has offered.
//
// Each release has a list in testdata, named after its commit. A line has a kind, a subject and the names that it offers:
//
//	flag apps create: admin json max-states
//
// The lists come from the source and the binary of each release, and are never edited. This command adds one:
//
//	go test -tags e2e ./test/released -run TestRecord -release COMMIT
//
// testdata/exceptions names the few items that are gone on purpose, each with its reason.
//
// The tests without the tag e2e read the source: JSON fields, query parameters, metrics, close codes and JavaScript exports.
// The others run the binary for its verbs, flags, variables, configuration keys, routes, responses and series, compare the Go
// API with apidiff, run programs of earlier releases, and pass a stored room and HTTP requests between their parts and today's.
// They also compile and test a release's TypeScript with today's packages, and mix the two versions of @trunkline/rooms.
// Those that need a release's source require a full git clone. Only `make older-releases` builds the releases before the last one.
package released
