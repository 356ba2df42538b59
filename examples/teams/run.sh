#!/bin/sh
# Starts a node, three bots and the backend, and restarts the backend if it exits. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node --static examples/teams/public
cd examples/teams
[ -d node_modules ] || npm install --no-audit --no-fund --ignore-scripts
npm run --silent build

background node --import tsx bots.ts
echo "Play at http://localhost:8080"
while true; do
	background node --import tsx server/main.ts
	echo "Stop the backend with 'kill -9 $!' in the middle of a match."
	wait $! || sleep 1
done
