// Command backend runs a formats.Backend that is Failing. It is built with the SDK of a release.
//
//	backend TUNNEL SECRET STORE
package main

import (
	"context"
	"log"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/trunkline-edge/trunkline/test/formats"
)

func main() {
	log.Fatal(formats.Backend{Tunnel: os.Args[1], Secret: os.Args[2], Store: os.Args[3], Failing: true}.Run(context.Background()))
}
