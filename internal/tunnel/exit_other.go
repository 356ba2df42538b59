//go:build !linux

package tunnel

import (
	"context"

	"github.com/trunkline-edge/trunkline/wire"
)

func localScope(uint16) (_ wire.ProcessScope, ok bool) { return wire.ProcessScope{}, false }
func canAwaitExit(int) bool                            { return false }
func awaitExit(context.Context, int) bool              { return false }
