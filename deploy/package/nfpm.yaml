# The packages for Debian and for RPM. build.go sets the variables. Every file has its mode here, because those of a
# clone depend on its system and its umask.
name: trunkline
version: ${VERSION}
arch: ${ARCH}
platform: linux
section: net
priority: optional
maintainer: Trunkline authors <trunkline-edge@users.noreply.github.com>
homepage: https://github.com/trunkline-edge/trunkline
license: Apache-2.0
description: |
  edge node for stateful backends
  Trunkline keeps the connections of clients, and forwards their messages to
  the backend that has their room. The connections survive the backend.
rpm:
  summary: Edge node for stateful backends
  buildhost: localhost
  compression: gzip:6 # the default, 9, takes several times as long
scripts:
  preinstall: deploy/package/preinstall.sh
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
overrides:
  deb:
    depends: [ca-certificates, passwd]
  rpm:
    depends: [ca-certificates, shadow-utils]
contents:
  - src: ${FILES}/trunkline
    dst: /usr/bin/trunkline
    expand: true
    file_info: {mode: 0755}
  - src: ${FILES}/trunkline-bench
    dst: /usr/bin/trunkline-bench
    expand: true
    file_info: {mode: 0755}
  - src: deploy/systemd/trunkline.service
    dst: /usr/lib/systemd/system/trunkline.service
    file_info: {mode: 0644}
  - src: deploy/package/trunkline.yaml
    dst: /etc/trunkline/trunkline.yaml
    type: config|noreplace
    file_info: {mode: 0640, owner: root, group: trunkline}
  - src: deploy/systemd/trunkline-agent@.service
    dst: /usr/lib/systemd/system/trunkline-agent@.service
    file_info: {mode: 0644}
  - src: deploy/package/agent.env
    dst: /etc/trunkline/agents/example.env
    type: config|noreplace
    file_info: {mode: 0600}
  - src: deploy/package/needrestart.conf
    dst: /etc/needrestart/conf.d/trunkline.conf
    type: config|noreplace
    file_info: {mode: 0644}
  - dst: /var/lib/trunkline
    type: dir
    file_info: {mode: 0700, owner: trunkline, group: trunkline}
  - src: .build/release/texts/trunkline.1.gz
    dst: /usr/share/man/man1/trunkline.1.gz
    file_info: {mode: 0644}
  - src: .build/release/texts/trunkline.bash
    dst: /usr/share/bash-completion/completions/trunkline
    file_info: {mode: 0644}
  - src: .build/release/texts/trunkline.fish
    dst: /usr/share/fish/vendor_completions.d/trunkline.fish
    file_info: {mode: 0644}
  - src: LICENSE
    dst: /usr/share/doc/trunkline/copyright
    file_info: {mode: 0644}
  - src: ${FILES}/THIRD-PARTY-LICENSES
    dst: /usr/share/doc/trunkline/THIRD-PARTY-LICENSES
    expand: true
    file_info: {mode: 0644}
