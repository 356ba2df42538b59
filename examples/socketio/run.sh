#!/bin/sh
# Starts a node, the agent and a Socket.IO server, and restarts the server if it exits. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
[ -d examples/socketio/node_modules ] || npm ci --prefix examples/socketio --no-audit --no-fund --ignore-scripts
background bin/trunkline agent ws://127.0.0.1:3000

echo "Open file://$PWD/examples/socketio/page.html in two windows. Then stop the server with kill -9, and keep typing."
while true; do
	background node examples/socketio/server.mjs
	wait $! || sleep 3
done
