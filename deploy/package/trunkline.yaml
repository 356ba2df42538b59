# Settings of this node. The keys are the flags of `trunkline serve`: see trunkline(1). After a change:
#
#   trunkline config check --config /etc/trunkline/trunkline.yaml
#   systemctl restart trunkline
data-dir: /var/lib/trunkline

# Clients connect with HTTPS at port 443. Choose one of these three.
#
# 1. A certificate from Let's Encrypt, for a name that resolves to this node:
#acme-domain: edge.example.com
#acme-email: ops@example.com
#
# 2. A certificate of your own:
#tls-cert: /etc/trunkline/cert.pem
#tls-key: /etc/trunkline/key.pem
#
# 3. Plain HTTP, behind a proxy that terminates TLS:
#tls: off
#client-addr: ":8080"

# A cluster. The first nodes have the same settings and the same key file, which `trunkline keygen` creates.
#key-file: /var/lib/trunkline/cluster.key
#join: [edge-1.example.com, edge-2.example.com, edge-3.example.com]
#bootstrap-expect: 3
