//go:build !linux && !darwin

package ancestors

func describe(int) (parent int, environ []string) { return 0, nil }
