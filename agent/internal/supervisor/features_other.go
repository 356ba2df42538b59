//go:build !linux

package supervisor

import "context"

// CanMeasure always returns false outside Linux, where Tree.Memory and Program.MemoryLimit do not work.
func CanMeasure() bool { return false }

// Shortcomings returns nil outside Linux, because it lists only the features that one Linux system lacks and others have.
func Shortcomings(bool) []string { return nil }

// ReapOrphans does nothing outside Linux, because only Linux runs ordinary programs as PID 1, which has to reap orphans.
func ReapOrphans(context.Context) {}

func (c *child) memory() int64 { return 0 }

func (c *child) awaitExcess(context.Context, int64) int64 { return 0 }

func watchOOMKills() func(context.Context) bool { return func(context.Context) bool { return false } }
