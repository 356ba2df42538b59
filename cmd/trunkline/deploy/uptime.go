package deploy

import "regexp"

// lacksHealthURL matches the versions of Trunkline that may serve the game's page at the health URL, and so would always look healthy.
var lacksHealthURL = regexp.MustCompile(`^0\.[0-7]\.`)

// healthURL returns the URL for an uptime service, if all nodes have it.
func (f *fleet) healthURL() string {
	if f.first(func(h *host) bool { return lacksHealthURL.MatchString(h.status.Version) }) != nil {
		return ""
	}
	return "https://" + f.file.domain + "/rooms/v1/" + appID + "/health"
}

func reportHealthURL(f *fleet) {
	if url := f.healthURL(); url != "" {
		f.say("Point an uptime service at %s", url)
	}
}
