#!/bin/sh
# Reloads systemd without starting the node. A new node needs its settings first, and upgraded nodes must restart one at a time.
set -e
[ ! -d /run/systemd/system ] || systemctl daemon-reload
