package server

import "testing"

func TestRegionURL(t *testing.T) {
	for want, s := range map[string]*Config{
		"https://10.0.0.1:443":             {},
		"https://[2001:db8::1]:443":        {PublicAddr: []string{"2001:db8::1"}},
		"https://eu.play.example.com:443":  {DNSZone: "Play.example.com.", PublicAddr: []string{"192.0.2.1"}},
		"https://eu.play.example.com:8443": {DNSZone: "play.example.com", PublicURL: "https://play.example.com:8443"},
		"https://fra.example.com":          {DNSZone: "play.example.com", PublicURL: "https://fra.example.com"},
	} {
		s.Region = "eu"
		if got := s.regionURL(true, "10.0.0.1:7947", "443"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
