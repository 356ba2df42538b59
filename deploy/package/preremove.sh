#!/bin/sh
# Stops the agents and the node on removal, but not on upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
set -e
case "$1" in
remove | 0) [ -d /run/systemd/system ] || exit 0 ;;
*) exit 0 ;;
esac

# The agents go first, because their rooms may need this node to finish.
if systemctl is-active --quiet 'trunkline-agent@*.service'; then
	echo "Stopping Trunkline's agents. Their rooms may continue for --finish-within."
fi
systemctl stop 'trunkline-agent@*.service'
systemctl disable trunkline-agent@.service
systemctl disable --now trunkline.service
