#!/bin/sh
# Starts a node and two backends of the arena. Ctrl-C stops them.
set -eu
cd "$(dirname "$0")/../.."
. examples/launch.sh

start_node
start_arena
start_arena

echo "Open file://$PWD/examples/arena/page.html in two windows, and collect coins."
echo "The page names its backend's process. Stop that process with kill -9, and keep playing."
wait $trunkline
