package server

import (
	"net/http"
	"slices"
	"strings"
)

// maxPlaygroundPeers keeps the console's Content-Security-Policy header within the default limits of reverse proxies.
const maxPlaygroundPeers = 8

// playgroundPeers returns the client URLs of some other nodes. They get the scheme of playgroundURL, because a browser that uses plain
// HTTP may not trust the nodes' certificates, as in development.
func (n *node) playgroundPeers(r *http.Request) []string {
	p := n.joined.Load()
	if p == nil {
		return nil
	}

	own := n.playgroundURL(r)
	scheme, _, _ := strings.Cut(own, "://")
	var urls []string
	for _, url := range p.regions.PeerURLs() {
		_, address, _ := strings.Cut(strings.TrimSuffix(url, "/"), "://")
		url = scheme + "://" + address
		if url != own && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls[:min(len(urls), maxPlaygroundPeers)]
}
