package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/trunkline-edge/trunkline/internal/system/subprocess"
)

// program describes how to run a third-party server: its executable's name, its configuration file and its arguments.
type program struct {
	name   string
	config string // a template; see programConfig
	args   []string
}

// programConfig has the values for a configuration file's template.
type programConfig struct {
	Listen, Upstream string // without an upstream, nginx serves siteDir
	TLS, UpstreamTLS bool
	HTTP2            bool
}

// These are the names of the configuration file and the certificate file in a third-party server's working directory.
const (
	configFile      = "server.conf"
	certificateFile = "server.pem" // with the key
)

// proxies lists HAProxy and nginx, with their configurations and arguments. They use all CPUs and log no requests. With TLS they use what
// a node and a Go client agree on: TLS 1.3, a P-256 certificate and AES-128-GCM.
var proxies = []program{
	{"haproxy", haproxyConfig, []string{"-db", "-q", "-f", configFile}},
	nginx,
}

var nginx = program{"nginx", nginxConfig, []string{"-p", ".", "-e", "stderr", "-c", configFile}}

// caddy describes how to configure and start Caddy, which is measured only with HTTP requests.
var caddy = program{"caddy", caddyConfig, []string{"run", "--config", configFile}}

const caddyConfig = `{
    "admin": {"disabled": true, "config": {"persist": false}},
    "storage": {"module": "file_system", "root": "."},
    "apps": {"tls": {"certificates": {"load_files": [{"certificate": "` + certificateFile + `", "key": "` + certificateFile + `"}]}},
    "http": {"grace_period": "1ms", "servers": {"proxy": {
        "listen": ["{{.Listen}}"],
        {{if .TLS}}"tls_connection_policies": [{}], "protocols": ["h1", "h2"],{{end}}
        "automatic_https": {"disable": true},
        "routes": [{"handle": [{
            "handler": "reverse_proxy",
            "upstreams": [{"dial": "{{.Upstream}}"}],
            "transport": {
                {{if .UpstreamTLS}}"tls": {"server_name": "localhost", "insecure_skip_verify": true},{{end}}
                "protocol": "http", "keep_alive": {"max_idle_conns_per_host": 1000}
            }
        }]}]
    }}}}
}`

const haproxyConfig = `global
    maxconn 9000
    log stderr local0 emerg
    ssl-default-bind-ciphersuites TLS_AES_128_GCM_SHA256
defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    timeout tunnel 1h
frontend clients
    bind {{.Listen}}{{if .TLS}} ssl crt ` + certificateFile + `{{end}}
    default_backend echo
backend echo
    server echo {{.Upstream}}
`

const nginxConfig = `daemon off;
pid nginx.pid;
error_log stderr crit;
worker_processes auto;
worker_rlimit_nofile 18000;
events { worker_connections 18000; }
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    keepalive_requests 1000000000;
    {{if .Upstream}}upstream echo { server {{.Upstream}}; keepalive 1000; keepalive_requests 1000000000; }{{end}}
    server {
        listen {{.Listen}} reuseport{{if .TLS}} ssl{{end}}{{if .HTTP2}} http2{{end}};
        {{if .TLS}}
        ssl_certificate ` + certificateFile + `;
        ssl_certificate_key ` + certificateFile + `;
        ssl_protocols TLSv1.3;
        ssl_conf_command Ciphersuites TLS_AES_128_GCM_SHA256;
        {{end}}
        {{if .Upstream}}
        location /room/ {
            proxy_pass http://echo;
            proxy_http_version 1.1;
            proxy_set_header Connection "";
        }
        location / {
            proxy_pass http://echo;
            proxy_http_version 1.1;
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Connection "upgrade";
            proxy_buffer_size 16k; # as in HAProxy
            proxy_buffers 4 16k;
            proxy_read_timeout 1h;
            proxy_send_timeout 1h;
        }
        {{else}}
        root ` + siteDir + `;
        sendfile on;
        gzip_static on;
        {{end}}
    }
}
`

// proxyRows returns a row for each installed program in the lists proxies and more.
func proxyRows(tr transport, measure measureFunc, more ...program) []*row {
	var rows []*row
	for _, p := range slices.Concat(proxies, more) {
		if !p.skipIfMissing() {
			rows = append(rows, p.row(tr, measure))
		}
	}
	return rows
}

// row returns a row that measures the program in front of the baseline server.
func (p program) row(tr transport, measure measureFunc) *row {
	return targetRow(p.name, measure, func(ctx context.Context, e *environment) (*target, error) {
		plain := tr
		plain.tls = false
		upstream, err := e.startBaseline(ctx, plain, false)
		if err != nil {
			return nil, err
		}
		return p.start(ctx, e, tr, upstream.clientAddr)
	})
}

// skipIfMissing reports whether the program is not installed. In that case, it prints on stderr that the program is skipped.
func (p program) skipIfMissing() bool {
	_, err := findProgram(p.name)
	if err != nil {
		fmt.Fprintf(os.Stderr, "skipping %s: not installed\n", p.name)
	}
	return err != nil
}

func findProgram(name string) (string, error) {
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	return exec.LookPath("/usr/sbin/" + name) // Debian only puts sbin in root's PATH
}

// start configures and runs the program on a free port, waits until it accepts connections, and returns it as a target for clients.
// upstream is the address to which a proxy forwards. For Caddy, it may begin with https://.
func (p program) start(ctx context.Context, e *environment, tr transport, upstream string) (*target, error) {
	path, err := findProgram(p.name)
	if err != nil {
		return nil, err
	}

	// HAProxy and nginx cannot report a kernel-assigned port, so find a free port before starting them.
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &server{clientAddr: ln.Addr().String()}
	ln.Close()

	upstream, upstreamTLS := strings.CutPrefix(upstream, "https://")
	s.tls, err = p.writeFiles(e.dir, programConfig{s.clientAddr, upstream, tr.tls, upstreamTLS, tr.http2})
	if err != nil {
		return nil, err
	}
	proc, err := e.group.Start(ctx, subprocess.Command{Name: p.name, Path: path, Args: p.args, Dir: e.dir})
	if err != nil {
		return nil, err
	}
	s.pids = []int{proc.PID()}

	var dialErr error
	err = retry(ctx, setupTimeout, func() error {
		var nc net.Conn
		if nc, dialErr = net.Dial("tcp", s.clientAddr); dialErr == nil {
			return nc.Close()
		} else if !proc.Running() {
			return nil
		}
		return dialErr
	})
	if err = cmp.Or(err, dialErr); err != nil {
		return nil, fmt.Errorf("connect to %s: %w; its output: %s", p.name, err, proc.Tail())
	}
	return newTarget(s, tr, ""), nil
}

// writeFiles writes the program's configuration file and a new self-signed certificate into dir, and returns a TLS configuration for
// clients that trusts the certificate.
func (p program) writeFiles(dir string, values programConfig) (*tls.Config, error) {
	var config bytes.Buffer
	if err := template.Must(template.New(p.name).Parse(p.config)).Execute(&config, values); err != nil {
		return nil, err
	}
	cert, err := selfSignedCertificate()
	if err != nil {
		return nil, err
	}
	certPath := filepath.Join(dir, certificateFile)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, configFile), config.Bytes(), 0o600), writeCertificate(certPath, cert)); err != nil {
		return nil, err
	}
	return clientTLS(certPath, "localhost")
}

// writeCertificate writes a certificate and its key to one PEM file.
func writeCertificate(path string, cert tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return err
	}
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return os.WriteFile(path, both, 0o600)
}
