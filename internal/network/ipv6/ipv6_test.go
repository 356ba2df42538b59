package ipv6

import "testing"

func TestOnlyIPv6AddressesChange(t *testing.T) {
	for text, want := range map[string]string{
		"[fd00::2]": "fd00::2", "fd00::2": "fd00::2", "[fe80::1%eth0]": "fe80::1", "fe80::1%eth0": "fe80::1", "[::]": "::",
		"[fd00::2]:80": "[fd00::2]:80", "[fd00::2": "[fd00::2", "fd00::2]": "fd00::2]", "[[::1]]": "[[::1]]",
		"[10.0.0.1]": "[10.0.0.1]", "[example.com]": "[example.com]", "a%b": "a%b", "": "",
	} {
		if got := WithoutZone(Unbracket(text)); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
