package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/trunkline-edge/trunkline/internal/process"
)

// proxy is a third-party reverse proxy that is measured in front of the baseline server.
type proxy struct {
	name   string
	config string // format string; takes the listen address, then the upstream address
	args   []string
}

const proxyConfigFile = "proxy.conf"

var proxies = []proxy{
	{"haproxy", haproxyConfig, []string{"-db", "-q", "-f", proxyConfigFile}},
	{"nginx", nginxConfig, []string{"-p", ".", "-e", "stderr", "-c", proxyConfigFile}},
}

const haproxyConfig = `global
    maxconn 9000
    log stderr local0 emerg
defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    timeout tunnel 1h
frontend clients
    bind %[1]s
    default_backend echo
backend echo
    server echo %[2]s
`

const nginxConfig = `daemon off;
pid nginx.pid;
error_log stderr crit;
worker_processes auto;
events { worker_connections 9000; }
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    keepalive_requests 1000000000;
    upstream echo { server %[2]s; keepalive 1000; keepalive_requests 1000000000; }
    server {
        listen %[1]s;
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
            proxy_read_timeout 1h;
            proxy_send_timeout 1h;
        }
    }
}
`

// proxyRows returns a row for each installed proxy. The proxies serve WebSocket or HTTP, without TLS.
func proxyRows(tr transport, measure measureFunc) []*row {
	var rows []*row
	for _, p := range proxies {
		path, err := exec.LookPath(p.name)
		if err != nil {
			path, err = exec.LookPath("/usr/sbin/" + p.name) // Debian only puts sbin in root's PATH
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "skipping %s: not installed\n", p.name)
			continue
		}
		rows = append(rows, targetRow(p.name, measure, func(ctx context.Context, e *environment) (*target, error) {
			return p.start(ctx, e, path, tr)
		}))
	}
	return rows
}

func (p proxy) start(ctx context.Context, e *environment, path string, tr transport) (*target, error) {
	upstream, err := e.startBaseline(ctx, tr, false)
	if err != nil {
		return nil, err
	}
	// HAProxy and nginx cannot report a kernel-assigned port, so find a free port before starting them.
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	addr := ln.Addr().String()
	ln.Close()
	config := fmt.Appendf(nil, p.config, addr, upstream.clientAddr)
	if err := os.WriteFile(filepath.Join(e.dir, proxyConfigFile), config, 0o600); err != nil {
		return nil, err
	}
	proc, err := e.group.Start(ctx, process.Command{Name: p.name, Path: path, Args: p.args, Dir: e.dir})
	if err != nil {
		return nil, err
	}
	err = retry(ctx, setupTimeout, func() error {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			return fmt.Errorf("connect to proxy: %w; proxy output: %s", err, proc.Tail())
		}
		return nc.Close()
	})
	return newTarget(&server{clientAddr: addr, pids: []int{proc.PID()}}, tr, ""), err
}
