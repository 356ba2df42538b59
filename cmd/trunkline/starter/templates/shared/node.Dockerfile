# The game's Trunkline node, which keeps the players' connections. The image has none of the game's code, so a new release of the game
# does not replace it. It needs a volume at /data, and the app's secret in the variable TRUNKLINE_DECLARE_APP_SECRET.
FROM node:24-trixie-slim AS build
WORKDIR /game
COPY . .
RUN npm install --no-audit --no-fund
RUN sh deploy/copy-program.sh /trunkline

FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -r /var/lib/apt/lists/*
RUN useradd --uid 1000 trunkline && install -d -o trunkline /data
COPY --from=build /trunkline /usr/local/bin/trunkline
ENV TRUNKLINE_NODE_ID=node-1 TRUNKLINE_DATA_DIR=/data/node
# A page's default app is that of `trunkline dev`. Here it has a secret of its own.
ENV TRUNKLINE_DECLARE_APP=game TRUNKLINE_DECLARE_APP_ID=dev
# Players and backends use plain HTTP on port 8080, so a public host needs a proxy that terminates TLS, or other settings.
ENV TRUNKLINE_TLS=off TRUNKLINE_CLIENT_ADDR=:8080
# The node is alone, so nobody needs the ports between nodes, and players have no other node to move to when it stops.
ENV TRUNKLINE_GOSSIP_ADDR=127.0.0.1:7946 TRUNKLINE_NODE_ADDR=127.0.0.1:7947 TRUNKLINE_ANNOUNCE_NODES=false TRUNKLINE_DRAIN=2s
# Commands such as `trunkline rooms` work inside the container.
ENV TRUNKLINE_ADMIN_ADDR=unix:/tmp/admin.sock TRUNKLINE_ADMIN=unix:/tmp/admin.sock
EXPOSE 8080
USER trunkline
CMD ["trunkline", "serve"]
