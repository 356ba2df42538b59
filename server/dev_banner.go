package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"text/template"

	"github.com/trunkline-edge/trunkline/server/bots"
	"github.com/trunkline-edge/trunkline/wire"
)

// finishDevStartup prints the banner and lets the bots connect.
func (n *node) finishDevStartup() {
	_, _ = io.WriteString(n.proc.Stdout, n.banner(n.sockets.addresses()))
	addrs := bots.Node{ClientAddr: localAddr(n.sockets.addr("client")), TunnelAddr: localAddr(n.sockets.addr("tunnel")), TLS: n.tls != nil}
	select {
	case n.dev.started <- addrs:
	default: // the node has restarted within the process
	}
}

// banner returns the text that `trunkline dev` prints at startup: the console's URL, the addresses, the dev app and example commands.
func (r runner) banner(addrs map[string][]string) string {
	nodes, storage, udp := "one node", "everything in memory", "DTLS"
	if len(r.dev.nodes) > 1 {
		nodes = fmt.Sprintf("%d nodes", len(r.dev.nodes))
	}
	if r.cfg.DataDir != "" {
		storage = "data in " + r.cfg.DataDir
	}
	if r.cfg.InsecureUDP {
		udp = "not encrypted"
	}
	var out strings.Builder
	fmt.Fprintf(&out, "Open %s\n\n", consoleURL(addrs["admin"][0]))
	fmt.Fprintf(&out, "Trunkline %s is up: %s, %s.\n\n", r.proc.Version, nodes, storage)
	line := func(name, description string, addrs ...string) {
		if len(addrs) > 0 {
			fmt.Fprintf(&out, "  %-8s %-40s %s\n", name, strings.Join(addrs, " "), description)
		}
	}
	line("clients", clientProtocols[r.cfg.TLS], addrs["client"]...)
	if local, err := machineAddrs(); err == nil && localAddr(addrs["client"][0]) != addrs["client"][0] {
		line("", "for other devices", dialableAddr(addrs["client"][0], local))
	}
	if r.dev.httpsError != "" {
		line("", "cannot listen on port "+httpsPort+" for Hathora SDKs: "+r.dev.httpsError, "")
	}
	line("quic", "QUIC and WebTransport (UDP)", addrs["quic"]...)
	line("tunnels", "backends", addrs["tunnel"]...)
	line("tcp", "TCP clients", addrs["tcp"]...)
	line("udp", "UDP clients ("+udp+")", addrs["udp"]...)
	line("dns", "name server for "+r.cfg.DNSZone, addrs["dns"]...)
	line("admin", "console, metrics, health, JSON API", addrs["admin"]...)
	for _, other := range r.dev.nodes[1:] {
		line(other.NodeID, "region "+other.Region, other.BindAddr...)
	}
	_ = bannerExamples.Execute(&out, map[string]any{ // writing to memory cannot fail
		"App": wire.AppIDOf(DevSecret).String(), "Secret": DevSecret, "CA": r.caFile, "TLS": r.cfg.TLS,
		"Client": localAddr(addrs["client"][0]), "Host": hostOf(localAddr(addrs["client"][0])),
		"Tunnel": localAddr(addrs["tunnel"][0]), "Admin": addrs["admin"][0], "Bots": r.dev.bots != nil,
	})
	return out.String()
}

var clientProtocols = map[string]string{
	"on":   "HTTPS and WebSocket (TLS)",
	"off":  "HTTP and WebSocket (no TLS)",
	"both": "HTTP and WebSocket, TLS or plain",
}

// bannerExamples is the template for the example commands in the banner. It suggests the echo example if the tunnel address
// is custom, because the chat example has a fixed address.
var bannerExamples = template.Must(template.New("").Parse(`
{{- $url := print "http://" .Client}}{{if eq .TLS "on"}}{{$url = print "https://" .Client}}{{end}}
{{- $admin := ""}}{{if ne .Admin "127.0.0.1:7180"}}{{$admin = print " --admin http://" .Admin}}{{end}}
  app      {{.App}}
  secret   {{.Secret}}
{{- with .CA}}
  CA       {{.}}
{{- end}}

Backend (in a clone of Trunkline):
  node examples/chat/backend.mjs {{.Tunnel}}
  go run ./examples/{{if eq .Tunnel "localhost:7147" "127.0.0.1:7147"}}chat{{else}}echo -node {{.Tunnel}}{{end}}
{{- if ne .TLS "off"}}

Backend on a Hathora SDK:
  {{with .CA}}NODE_EXTRA_CA_CERTS={{.}} {{end}}COORDINATOR_HOST={{.Host}} APP_SECRET={{.Secret}} node YOUR-BACKEND.mjs
{{- end}}

Shell:
  curl -s{{if and .CA (eq .TLS "on")}} --cacert {{.CA}}{{end}} -X POST {{$url}}/{{.App}}/login/anonymous
  trunkline status{{$admin}}
  trunkline token{{$admin}}
  trunkline connect lobby{{$admin}}
{{- if .Bots}}
  trunkline connect arena-1 --app bots --user Ann{{$admin}}
{{- end}}

Ctrl-C stops it. Press it twice to skip the drain.
`))

func consoleURL(adminAddr string) string {
	return "http://" + net.JoinHostPort(hostOf(localAddr(adminAddr)), portOf(adminAddr))
}

// localAddr replaces a wildcard host, such as 0.0.0.0, with localhost.
func localAddr(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	if host == "127.0.0.1" {
		return "localhost"
	}
	return host
}
