//go:build !linux

package command

func kernelRefuses(string) (refuses, isKnown bool) { return false, false }
