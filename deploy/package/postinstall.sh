#!/bin/sh
# Reloads systemd without starting the node. A new node needs its settings first, and upgraded nodes must restart one at a time.
# Agents keep running too, because a restart ends their rooms' processes.
set -e

# Only a new installation gets the admin socket: dpkg then passes no earlier version, and rpm passes 1. The setting is not in
# the packaged file, because an upgrade replaces an unedited file, and would then move the admin API of a running node.
# A file that the operator has provided before the installation stays as it is.
config=/etc/trunkline/trunkline.yaml
case "$1:${2-}" in
configure: | 1:)
	if grep -qs '^# Settings of this node\. ' $config && ! grep -q admin-addr $config; then
		cat >>$config <<'END'

# Only root and the user trunkline can use the admin API. Commands find this socket by themselves: `sudo trunkline status`.
admin-addr: unix:/run/trunkline/admin.sock
# Metrics and health checks for Prometheus, without a token:
#metrics-addr: ":7181"
END
	fi
	;;
esac

[ ! -d /run/systemd/system ] || systemctl daemon-reload
