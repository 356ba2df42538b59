#!/bin/sh
# Starts a node, the mocks, the web server and the backend, and restarts the backend if it exits. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
cd examples/story
[ -d node_modules ] || npm install --no-audit --no-fund --ignore-scripts

# These secrets are public, so use them only on your own machine.
export APP_SECRET=dev-secret SESSION_SECRET=dev-session-secret WEBHOOK_SECRET=dev-webhook-secret
export NODE_URL=http://localhost:8080 STORE_DIR=.trunkline/rooms
export MODEL_URL=http://localhost:3001 PROVIDER_URL=http://localhost:3001 WEBHOOK_URL=http://localhost:3000/webhook
mkdir -p "$STORE_DIR"

background node --import tsx mocks/main.ts
background node --import tsx web/main.ts
while true; do
	background node --import tsx backend.ts
	echo "Stop the backend with 'kill -9 $!' in the middle of a story."
	wait $! || sleep 3
done
