#!/bin/sh
# Starts a node, the agent and a ws server, and restarts the server if it exits. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
[ -d examples/ws/node_modules ] || npm ci --prefix examples/ws --no-audit --no-fund --ignore-scripts
background bin/trunkline agent 'ws://127.0.0.1:3000/rooms/{room}'

echo "Open file://$PWD/examples/ws/page.html in two windows. Then stop the server with kill -9, and keep typing."
while true; do
	background node examples/ws/server.mjs
	wait $! || sleep 3
done
