package testenv

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
)

// Check calls t.Fatal if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Unhex decodes hexadecimal digits, which spaces may group. It panics on anything else.
func Unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

// Metric returns the sum of the samples that collect emits under a name. If labels are given, a sample must have exactly those.
func Metric(collect func(emit func(string, float64, ...string)), name string, labels ...string) (sum float64) {
	collect(func(n string, value float64, l ...string) {
		if n == name && (len(labels) == 0 || slices.Equal(l, labels)) {
			sum += value
		}
	})
	return sum
}
