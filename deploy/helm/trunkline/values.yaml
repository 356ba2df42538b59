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
# For certificates from Let's Encrypt instead, set acme-domain and acme-email, client-addr to ":443", tls to "on", and adapt
# `probes` and `service.ports`.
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
  ports:
    - {name: clients, port: 80, targetPort: 8080}
    - {name: backends, port: 7147, targetPort: 7147}
    - {name: tcp, port: 7148, targetPort: 7148}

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
