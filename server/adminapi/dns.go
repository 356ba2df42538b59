package adminapi

import (
	"net/http"
	"net/netip"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/dns"
)

type dnsHandler struct {
	node string
	dns  *dns.Server // nil if disabled
}

func (h *dnsHandler) explain(r *http.Request) (any, error) {
	addr, err := netip.ParseAddr(r.PathValue("address"))
	switch {
	case err != nil || addr.Zone() != "":
		return nil, admin.BadRequest.Errorf("invalid IP address %.64q; use an address such as 203.0.113.7", r.PathValue("address"))
	case h.dns == nil:
		return nil, admin.NotFound.Errorf("node %s serves no zone; start it with --dns-zone or use another node", h.node)
	}
	return admin.DNSRoute(h.dns.Explain(addr.Unmap())), nil
}
