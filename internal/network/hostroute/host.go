package hostroute

import (
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

// MaxHost is the maximum size of a host name in bytes. The name of a certificate's record in the table must have space for it twice.
const MaxHost = 90

// ParseHost validates a host name, and returns the form in which browsers send it: lowercase ASCII, without a trailing dot. It also accepts
// a URL without a path, and drops a port, because cookies and certificates apply to all ports of a host. It refuses IP addresses,
// wildcards, underscores, names without a dot, and names longer than MaxHost.
func ParseHost(text string) (string, error) {
	invalid := func(advice string) error { return fmt.Errorf("invalid host %.100q: %s", text, advice) }
	address := strings.TrimSpace(text)
	if _, err := netip.ParseAddr(address); err == nil {
		return "", invalid("use a name, because every IP address belongs to the cluster")
	}

	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	switch {
	case strings.Contains(text, "@"): // the text may have a password, so the error omits it
		return "", fmt.Errorf("invalid host: remove the part that ends with %q", "@")
	case err != nil || len(text) > 4*MaxHost+100:
		return "", invalid("use a name such as docs.example.com")
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return "", fmt.Errorf("invalid host: a route takes all of %.100q; omit the path and the query, and describe them in --room", u.Hostname())
	case !utf8.ValidString(u.Host): // package idna would encode the broken bytes as another name
		return "", invalid("it is not UTF-8; change the encoding, or use the name's form with xn--")
	case strings.Contains(u.Host, "*"):
		return "", invalid("a wildcard must be the whole first label, as in *.notes.example.com")
	case strings.Contains(u.Host, "_"):
		return "", invalid("no certificate can cover a name with an underscore; use a name with a hyphen instead")
	}

	host, err := toASCII(u.Hostname())
	labels := strings.Split(host, ".")
	for _, label := range labels {
		if err != nil || label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return "", invalid("use a name such as docs.example.com")
		}
	}

	switch {
	case strings.Trim(labels[len(labels)-1], "0123456789") == "":
		return "", invalid("use a name, because every IP address belongs to the cluster")
	case len(labels) == 1:
		return "", invalid("use a name with a dot, such as docs.example.com or docs.localhost")
	case len(host) > MaxHost:
		return "", invalid(fmt.Sprintf("a name has at most %d bytes", MaxHost))
	}
	return host, nil
}

// toASCII converts a host name to lowercase ASCII with Punycode, as browsers do, and drops a trailing dot.
func toASCII(name string) (string, error) {
	name, err := idna.New(idna.MapForLookup(), idna.BidiRule(), idna.CheckHyphens(false), idna.Transitional(false)).ToASCII(name)
	return strings.TrimSuffix(name, "."), err
}

// HostOf returns the name in a Host header in lower case, without its port and trailing dot. It does not allocate for a lowercase name.
func HostOf(header string) string {
	if i := strings.LastIndexByte(header, ':'); i > strings.LastIndexByte(header, ']') {
		header = header[:i]
	}
	return strings.ToLower(strings.TrimSuffix(header, "."))
}

// Within reports whether host is domain or one of its subdomains.
func Within(host, domain string) bool {
	rest, ok := strings.CutSuffix(host, domain)
	return ok && domain != "" && (rest == "" || strings.HasSuffix(rest, "."))
}

// ConfineCookie returns the value of a Set-Cookie header without a Domain attribute that could make browsers send the cookie to another
// app's host. It keeps only a Domain that covers the route's host and is narrower than SharedDomain, and changes nothing if the route has
// no SharedDomain. Without a Domain, browsers send the cookie only to the host that has set it.
func (r *Route) ConfineCookie(setCookie string) string {
	if r.SharedDomain == "" {
		return setCookie
	}

	parts := strings.Split(setCookie, ";")
	kept := parts[:1]
	for _, attribute := range parts[1:] {
		name, value, _ := strings.Cut(attribute, "=")
		domain := strings.ToLower(strings.TrimPrefix(strings.TrimSpace(value), "."))
		if !strings.EqualFold(strings.TrimSpace(name), "Domain") || Within(r.Host, domain) && len(domain) > len(r.SharedDomain) {
			kept = append(kept, attribute)
		}
	}
	return strings.Join(kept, ";")
}
