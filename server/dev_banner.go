package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"text/template"

	"github.com/trunkline-edge/trunkline/wire"
)

// finishDevStartup prints the banner. Once all dev nodes are up, it restores the log level that Dev raised during startup.
func (n *node) finishDevStartup() {
	// Restore the level first, because a script may start a backend as soon as the banner appears.
	if n.dev.starting.Add(-1) == 0 {
		n.proc.LogLevel.Set(n.cfg.logLevel())
	}
	_, _ = io.WriteString(n.proc.Stdout, n.banner(n.sockets.addresses()))
}

// banner returns the text that `trunkline dev` prints at startup: the bound addresses, the dev app and example commands.
func (r runner) banner(addrs map[string][]string) string {
	nodes, storage, udp := "one node", "everything in memory", "DTLS"
	if len(r.dev.otherNodes) > 0 {
		nodes = fmt.Sprintf("%d nodes", len(r.dev.otherNodes)+1)
	}
	if r.cfg.DataDir != "" {
		storage = "data in " + r.cfg.DataDir
	}
	if r.cfg.InsecureUDP {
		udp = "not encrypted"
	}
	var out strings.Builder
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
	line("admin", "metrics, health, JSON API", addrs["admin"]...)
	for _, other := range r.dev.otherNodes {
		line(other.NodeID, "region "+other.Region, other.BindAddr...)
	}
	_ = bannerExamples.Execute(&out, map[string]string{ // writing to memory cannot fail
		"App": wire.AppIDOf(DevSecret).String(), "Secret": DevSecret, "CA": r.caFile, "TLS": r.cfg.TLS,
		"Client": localAddr(addrs["client"][0]), "Host": hostOf(localAddr(addrs["client"][0])),
		"Tunnel": localAddr(addrs["tunnel"][0]), "Admin": addrs["admin"][0],
	})
	return out.String()
}

var clientProtocols = map[string]string{
	"on":   "HTTPS and WebSocket (TLS)",
	"off":  "HTTP and WebSocket (no TLS)",
	"both": "HTTP and WebSocket, TLS or plain",
}

// bannerExamples is the template for the example commands in the banner. It suggests the echo example if the tunnel address
// is custom, because the chat example has a fixed address. The browser snippet runs on a page that the node serves, because
// other sites may block local connections.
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

Browser (open {{$url}}/livez, press F12, paste into the console, then: room.send("hello")):
  import("/trunkline.js").then(({connect}) => {room = connect({nodes: location.origin, app: "{{.App}}", room: "lobby"}); room.on("message", m => console.log(String(m))); room.on("status", console.log)})

Ctrl-C stops it. Press it twice to skip the drain.
`))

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
