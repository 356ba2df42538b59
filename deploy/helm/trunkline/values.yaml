# docs/operations/kubernetes.md has examples for these values.

# Number of nodes. Three tolerate one failure, and five tolerate two.
replicas: 3

# Number of nodes that form the cluster: the number of replicas at the first installation. Keep it when you change `replicas`,
# because a change restarts every node.
bootstrapExpect: 3

# Secret with the key file of the cluster under the name cluster.key:
#
#   trunkline keygen shop -o cluster.key
#   kubectl create secret generic trunkline-key --from-file=cluster.key
keySecret: trunkline-key

# Node settings, named like the flags of `trunkline serve`. By default an Ingress or a load balancer terminates TLS.
# For certificates from Let's Encrypt instead, set acme-domain, acme-email and tls "on". Keep client-addr, because the node's
# user may not bind port 443: let `service.ports` map 443 to 8080, and set `probes.scheme` to HTTPS.
#
# Behind a proxy, set proxy-from to its network, and set proxy-protocol to "none" unless it sends PROXY headers.
settings:
  region: local
  tls: "off"
  client-addr: ":8080"
  log-format: json

# Target of the /livez and /readyz probes. Use the port of client-addr.
probes:
  port: 8080
  scheme: HTTP

# Service for clients and backends.
service:
  type: ClusterIP
  annotations: {}
  # "Local" keeps the clients' addresses. Only for the types LoadBalancer and NodePort.
  externalTrafficPolicy: ""
  # Whether to add the UDP ports: QUIC on the port named clients, and udpPort. They need TLS at the nodes.
  udp: false
  udpPort: 7149 # the port of udp-addr
  ports:
    - {name: clients, port: 80, targetPort: 8080}
    - {name: backends, port: 7147, targetPort: 7147}
    - {name: tcp, port: 7148, targetPort: 7148}

# Prometheus metrics, without a token. The port opens if you name networks or namespaces.
metrics:
  networks: [] # CIDRs
  namespaces: []
  port: 7181
  # Whether a NetworkPolicy closes the port to all others. Turn it off if your own policies cover the nodes, because
  # it also allows the ports of `service` from anywhere.
  networkPolicy: true

# Secret with the admin token under the name token. If it is set, the service RELEASE-admin offers the admin API on port 7180.
adminTokenSecret: ""

# Names of further secrets. Each is mounted at /etc/trunkline-secrets/NAME, for settings such as tls-cert and tls-key.
secrets: []

# What happens to a node that would unbalance the zones: ScheduleAnyway or DoNotSchedule.
zoneSpread: ScheduleAnyway

image:
  repository: ghcr.io/trunkline-edge/trunkline
  tag: "" # default: the version of the chart
  pullPolicy: IfNotPresent

# Image with a shell, used to copy the key file. The node needs a writable copy for secret rotation.
copyImage: busybox:1.37

# Volume of each node, for the table, apps, keys and logins. Use a local SSD or another disk that never pauses.
storage:
  size: 10Gi
  className: "" # default: the default class of the cluster

resources: {}
nodeSelector: {}
tolerations: []
