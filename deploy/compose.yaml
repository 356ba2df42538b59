# Three nodes on one machine, as one cluster. From the root of the repository:
#
#   docker compose -f deploy/compose.yaml up --build --detach
#   docker compose -f deploy/compose.yaml exec node-1 trunkline members
#   docker compose -f deploy/compose.yaml exec node-1 trunkline apps create --name shop
#
# Clients connect to http://localhost:8081, :8082 or :8083, and backends to localhost:7141, :7142 or :7143.
# One machine is a single point of failure. For production, see docs/operations/join.md.
name: trunkline

x-node: &node
  image: trunkline
  restart: unless-stopped
  stop_grace_period: 60s

# The first node forms the cluster. The other nodes use its image and its key file.
x-others: &others
  <<: *node
  pull_policy: never
  depends_on: {node-1: {condition: service_healthy}}

services:
  node-1:
    <<: *node
    build: {context: .., dockerfile: deploy/Dockerfile}
    command: serve --node-id node-1 --tls off --client-addr :8080
    ports: ["8081:8080", "7141:7147"]
    volumes: ["node-1:/var/lib/trunkline"]
  node-2:
    <<: *others
    command: serve --node-id node-2 --tls off --client-addr :8080 --join node-1 --key-file /node-1/node/cluster.key
    ports: ["8082:8080", "7142:7147"]
    volumes: ["node-2:/var/lib/trunkline", "node-1:/node-1"]
  node-3:
    <<: *others
    command: serve --node-id node-3 --tls off --client-addr :8080 --join node-1 --key-file /node-1/node/cluster.key
    ports: ["8083:8080", "7143:7147"]
    volumes: ["node-3:/var/lib/trunkline", "node-1:/node-1"]

volumes: {node-1: , node-2: , node-3: }
