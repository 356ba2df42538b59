package pipe

import "github.com/trunkline-edge/trunkline/internal/memory"

// These types belong to package memory.
type (
	Budget            = memory.Budget
	Charger           = memory.Charger
	Reservation       = memory.Reservation
	Shared            = memory.Shared
	StandaloneAccount = memory.StandaloneAccount
)

// NewBudget calls [memory.NewBudget].
func NewBudget(max int64) *Budget { return memory.NewBudget(max) }

// TakeBuffer calls [memory.TakeBuffer].
func TakeBuffer(n int) []byte { return memory.TakeBuffer(n) }

// ReturnBuffer calls [memory.ReturnBuffer].
func ReturnBuffer(b []byte) { memory.ReturnBuffer(b) }

// Grow calls [memory.Grow].
func Grow(b []byte, n int) []byte { return memory.Grow(b, n) }
