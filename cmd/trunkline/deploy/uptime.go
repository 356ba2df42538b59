package deploy

import "regexp"

// lacksHealthURL matches the versions of Trunkline that may serve the game's page at the health URL, and so would always look healthy.
var lacksHealthURL = regexp.MustCompile(`^0\.[0-7]\.`)

// reportHealthURL prints the URL for an uptime service, if all nodes have it.
func reportHealthURL(f *fleet) {
	if f.first(func(h *host) bool { return lacksHealthURL.MatchString(h.status.Version) }) == nil {
		f.say("Point an uptime service at https://%s/rooms/v1/%s/health", f.file.domain, appID)
	}
}
