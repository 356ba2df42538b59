package static

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// placeholder matches a name such as ":id", in a rule's path or in a header's value.
var placeholder = regexp.MustCompile(`:[A-Za-z]\w*`)

// rules are the blocks of a _headers file, in the file's order. They never change once parsed.
type rules []*rule

// rule is one block of a _headers file: a pattern for paths, and the headers to remove and to add for the requests that match it.
type rule struct {
	pattern *regexp.Regexp // matches an unescaped path in NFC, and has a named group for each placeholder
	hasHost bool           // the pattern expects the host before the path
	removed []string       // canonical names
	added   []field
}

// field is a header's canonical name and its value, which may have placeholders such as ":id".
type field struct{ name, value string }

// match returns the header overrides of all rules that match a request's host and path. As in Cloudflare Pages, the values of a header
// accumulate, unless a later rule removes it, but the last Content-Type or Content-Encoding wins. forFile has the headers that describe the
// requested file, such as its type and lifetime, which would be wrong for an error, a redirect or the fallback page. forPath has the rest.
func (all rules) match(host, target string) (forPath, forFile overrides) {
	if len(all) == 0 {
		return nil, nil
	}
	target = norm.NFC.String(target)
	withHost := strings.ToLower((&url.URL{Host: host}).Hostname()) + target

	forPath = overrides{}
	for _, r := range all {
		if r.hasHost {
			r.addTo(forPath, withHost)
		} else {
			r.addTo(forPath, target)
		}
	}

	forFile = maps.Clone(forPath)
	maps.DeleteFunc(forFile, func(name string, _ []string) bool { return !describesFile(name) })
	maps.DeleteFunc(forPath, func(name string, _ []string) bool { return describesFile(name) })
	return forPath, forFile
}

// addTo applies the rule's removals and additions to headers, if the rule matches address, which is a path with or without a host. It
// replaces each placeholder in a value with the escaped part of address that the placeholder has matched.
func (r *rule) addTo(headers overrides, address string) {
	groups := r.pattern.FindStringSubmatch(address)
	if groups == nil {
		return
	}

	fill := func(name string) string {
		group := r.pattern.SubexpIndex(name[1:])
		if group < 0 {
			return name
		}
		return (&url.URL{Path: groups[group]}).EscapedPath() // the client has chosen this text
	}
	for _, name := range r.removed {
		headers[name] = nil
	}
	for _, f := range r.added {
		headers.add(f.name, placeholder.ReplaceAllStringFunc(f.value, fill))
	}
}

// setsLifetime reports whether a header tells browsers or CDNs how long to keep a response.
func setsLifetime(name string) bool {
	return strings.HasSuffix(name, "Cache-Control") || slices.Contains([]string{"Expires", "Surrogate-Control", "X-Accel-Expires"}, name)
}

func describesFile(name string) bool {
	return setsLifetime(name) || slices.Contains([]string{"Content-Type", "Content-Encoding", "Content-Disposition", "Etag", "Last-Modified"}, name)
}

// overrides has the header values that replace the node's defaults, by canonical name. A header without values is removed.
type overrides map[string][]string

func (o overrides) add(name, value string) {
	switch {
	case name == "Content-Type", name == "Content-Encoding": // a list of these would make the file unusable
		o[name] = []string{value}
	case !slices.Contains(o[name], value): // browsers ignore a policy such as "same-origin, same-origin"
		o[name] = append(o[name], value)
	}
}

func (o overrides) applyTo(header http.Header) {
	for name, values := range o {
		if len(values) > 1 && name != "Set-Cookie" {
			values = []string{strings.Join(values, ", ")}
		}
		header[name] = values // nil also keeps net/http from adding its own
	}
}

// forFallback returns the overrides for the fallback page that is sent in place of a missing file: "Cache-Control: no-store" if o has that,
// and otherwise none. No rule may make a cache keep that page longer, because the next build may add the file.
func (o overrides) forFallback() overrides {
	if accepts(strings.Join(o["Cache-Control"], ","), "no-store") {
		return overrides{"Cache-Control": {"no-store"}}
	}
	return nil
}
