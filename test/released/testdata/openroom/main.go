// Command openroom prints the content of room 1 in a directory, or the error. It is built with the SDK of a release.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/trunkline-edge/trunkline/sdk/store"
)

func main() {
	_, state, err := store.Open(context.Background(), store.Dir(os.Args[1]), 1, 1)
	fmt.Println(string(state.Content), err)
}
