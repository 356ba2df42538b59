//go:build ignore

// Command pack prints the bundled JavaScript client for the npm package @trunkline/client.
package main

import (
	"os"

	"github.com/trunkline-edge/trunkline/sdk/js"
)

func main() {
	if _, err := os.Stdout.Write(js.Client()); err != nil {
		os.Exit(1)
	}
}
