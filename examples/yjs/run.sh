#!/bin/sh
# Starts a node, the agent and the published server of y-websocket, and restarts the server if it exits. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
[ -d examples/yjs/node_modules ] || npm ci --prefix examples/yjs --no-audit --no-fund --ignore-scripts
npm run --silent --prefix examples/yjs build
background bin/trunkline agent 'ws://127.0.0.1:1234/{room}'

echo "Open file://$PWD/examples/yjs/page.html in two windows, and type."
while true; do
	background env HOST=127.0.0.1 PORT=1234 node examples/yjs/node_modules/.bin/y-websocket
	echo "Stop the server with 'kill -9 $!', and keep typing."
	wait $! || sleep 3
done
