# A Trunkline node in a container. Build it from the root of the repository:
#
#   docker build -f deploy/Dockerfile -t trunkline .
#
# The default command runs one node that serves plain HTTP on port 8080, for a proxy that terminates TLS:
#
#   docker run -d --name trunkline --restart unless-stopped --stop-timeout 60 --ulimit nofile=1048576 \
#     -v trunkline:/var/lib/trunkline -p 8080:8080 -p 7147:7147 -p 7148:7148 trunkline
#
# A cluster node also needs the key file in its volume and an address that other nodes can reach (docs/operations/join.md):
#
#   docker run -d --name trunkline --restart unless-stopped --stop-timeout 60 --ulimit nofile=1048576 \
#     -v trunkline:/var/lib/trunkline \
#     -p 443:443 -p 7147:7147 -p 7148:7148 -p 7149:7149/udp -p 7946:7946/tcp -p 7946:7946/udp -p 7947:7947 \
#     -e TRUNKLINE_JOIN=10.0.0.1,10.0.0.2,10.0.0.3 -e TRUNKLINE_BOOTSTRAP_EXPECT=3 \
#     trunkline serve --tls off --node-id edge-1 --advertise-addr 10.0.0.1 --key-file /var/lib/trunkline/cluster.key
#
# For several architectures: docker buildx build --platform linux/amd64,linux/arm64 ...
ARG GO_VERSION=1.26
FROM --platform=$BUILDPLATFORM golang:$GO_VERSION AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN GOOS=linux GOARCH=$TARGETARCH make build BIN=/linux_$TARGETARCH

# The base image has CA certificates, time zones and the user nonroot (65532). It has no shell.
FROM gcr.io/distroless/static-debian13:nonroot AS base

FROM base
ARG TARGETARCH
# A release replaces the `build` stage with its prebuilt binaries: --build-context build=.build/release
COPY --from=build /linux_$TARGETARCH/trunkline /usr/local/bin/trunkline
# An empty data directory owned by nonroot.
COPY --from=base --chown=65532:65532 /home/nonroot /var/lib/trunkline
ENV TRUNKLINE_DATA_DIR=/var/lib/trunkline
VOLUME /var/lib/trunkline
EXPOSE 53/tcp 53/udp 443/tcp 443/udp 8080/tcp 7147/tcp 7148/tcp 7149/udp 7946/tcp 7946/udp 7947/tcp
USER 65532:65532
HEALTHCHECK --interval=10s --timeout=3s --start-period=20s CMD ["/usr/local/bin/trunkline", "health"]
ENTRYPOINT ["/usr/local/bin/trunkline"]
# The node keeps its name when the container is replaced.
CMD ["serve", "--node-id", "node-1", "--tls", "off", "--client-addr", ":8080"]
