#!/bin/sh
# Starts a node and the agent, which starts one game server for each room. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
go build -o bin/ ./examples/match
background bin/trunkline agent --max-rooms 20 'ws://127.0.0.1:{port}' -- bin/match --port '{port}'

echo "Open file://$PWD/examples/match/page.html in several windows, and choose a room in each."
wait $!
